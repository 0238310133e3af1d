package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"headcount/pg/feed"
)

const (
	replyBytesMax = 64 << 10  // that are read, of the header and of the body
	retryAfterMax = time.Hour // so that one wrong reply does not end a webhook
)

type data struct {
	Changes []feed.Change `json:"changes,omitempty"`
	Detail  string        `json:"detail,omitempty"`
}

func (s *sender) encode(kind string, at time.Time, d data) ([]byte, error) {
	from := s.feed.Facts()
	return json.Marshal(struct {
		Type        string    `json:"type"`
		Timestamp   time.Time `json:"timestamp"`
		Cluster     string    `json:"cluster"`
		Incarnation string    `json:"incarnation"`
		Data        data      `json:"data"`
	}{kind, at.UTC(), from.Name, from.Incarnation, d})
}

// post makes one request. Its error repeats nothing of the URL but the host, and nothing of the reply but the status.
func (s *sender) post(ctx context.Context, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, s.hook.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.hook.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("the webhook's URL is invalid")
	}
	request.Header = s.header(body)
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	reply, err := s.connections.RoundTrip(request)
	if err != nil { // HTTP/2 would use a dead connection again
		s.connections.CloseIdleConnections()
		s.connections = s.transport.Clone()
	}
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return fmt.Errorf("%w within %v, so batches are halved", errTimeout, s.hook.Timeout)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; a node reads the certificate authorities only once, so restart it after adding one", err)
	case errors.Is(err, errProxy), errors.As(err, new(*net.OpError)), errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.RecordHeaderError)):
		return err
	default: // it may quote the reply, and that the request
		return errors.New("the connection has ended without a valid HTTP reply")
	}
	defer reply.Body.Close()
	_, _ = io.CopyN(io.Discard, reply.Body, replyBytesMax) // only so that the connection is used again
	if reply.StatusCode/100 != 2 {
		return &refusal{reply.StatusCode, min(retryAfter(reply), retryAfterMax)}
	}
	return nil
}

var (
	errProxy   = errors.New("the proxy refuses a tunnel")
	errTimeout = errors.New("the receiver has not answered")
)

func judgeProxy(_ context.Context, proxy *url.URL, _ *http.Request, reply *http.Response) error {
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: %s answers %d", errProxy, proxy.Host, reply.StatusCode)
	}
	return nil
}

// header returns the headers of a request. It derives the ID from the body, so that all nodes give a batch the same ID.
func (s *sender) header(body []byte) http.Header {
	id := fmt.Sprintf("msg_%.16x", sha256.Sum256(append([]byte(s.hook.Name), body...)))
	now := strconv.FormatInt(time.Now().Unix(), 10)
	var signatures []string
	for _, secret := range s.hook.Secrets {
		mac := hmac.New(sha256.New, secret)
		fmt.Fprintf(mac, "%s.%s.%s", id, now, body)
		signatures = append(signatures, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	header := http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"headcount"},
		"Webhook-Id": {id}, "Webhook-Timestamp": {now}, "Webhook-Signature": {strings.Join(signatures, " ")},
	}
	for name, value := range s.hook.Headers {
		header.Set(name, value)
	}
	return header
}

// refusal is a reply other than 2xx.
type refusal struct {
	status     int
	retryAfter time.Duration
}

func (r *refusal) Error() string {
	text := fmt.Sprint("the receiver answers ", r.status)
	switch {
	case r.status/100 == 3:
		text += ", and redirects are not followed"
	case r.status == http.StatusRequestEntityTooLarge:
		text += ", so batches are halved"
	case r.retryAfter > 0:
		text += fmt.Sprint(", so the next attempt waits for ", r.retryAfter.Round(time.Second))
	}
	return text
}

func retryAfter(reply *http.Response) time.Duration {
	if reply.StatusCode == http.StatusGone { // it wants no more, but only cluster.yml ends a webhook
		return retryAfterMax
	}
	value := reply.Header.Get("Retry-After")
	if date, err := http.ParseTime(value); err == nil {
		return time.Until(date)
	}
	seconds, _ := strconv.ParseUint(value, 10, 32) // 0 if it is no number, and the greatest if it is too great
	return time.Duration(seconds) * time.Second
}
