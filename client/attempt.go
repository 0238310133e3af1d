package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	replyBytesMax  = 16 << 20 // 10,000 segments with the longest titles are 4 MiB
	detailBytesMax = 300      // of a reply that is not a problem document
)

const (
	headerVersion     = "Headcount-Version"
	headerMinVersion  = "Headcount-Min-Version"
	headerAge         = "Headcount-Age"
	headerCopyAge     = "Headcount-Copy-Age"
	headerCopyDiffers = "Headcount-Copy-Differs"
	headerWarning     = "Headcount-Warning"
	headerExact       = "Headcount-Exact"
	headerPath        = "Headcount-Path"
	headerTaken       = "Headcount-Taken"
	headerHeld        = "Headcount-Held"
)

// problemURN begins the type of every problem document of a node.
const problemURN = "urn:headcount:problem:"

// request is one call of the API. It can be sent several times.
type request struct {
	doing       string // what is being done, for errors: "put u104010 into sports"
	method      string
	path        string // escaped
	query       url.Values
	contentType string           // of the body
	minVersion  string           // for a read: wait until the node has it
	age         *time.Duration   // of a read: see Age
	differs     *bool            // of a list: see Differs
	reply       *json.RawMessage // of a read: see Reply
	repeated    *bool            // of a write: set once an attempt has had an unknown outcome
	saved       bool             // of a list: see Saved
	silence     time.Duration    // of a stream: how long each wait may take, if longer than AttemptTimeout
	wait        time.Duration    // of a long poll: how much longer than AttemptTimeout it may take
	body        []byte
	idempotent  bool    // a repetition changes nothing
	key         string  // by which the node knows a repetition
	bulk        bool    // the records before a refused one may have been applied
	effects     effects // of a write of memberships
	question    bool    // a POST that only reads
	ifMatch     string  // the entity tag that a write requires
	ifAbsent    bool    // the write only creates

	sendBy time.Time // of a [Writer]'s batch, which gets one round: no attempt sends it later
	taken  time.Time // when the oldest change was taken, if it was held back since
}

func (r request) isBatch() bool { return !r.sendBy.IsZero() }

func (r request) isOverdue() bool { return r.isBatch() && time.Now().After(r.sendBy) }

func (r request) isRead() bool { return r.method == http.MethodGet || r.question }

// isRepeatable reports whether the request may go to a second node without [Options.RetriesMax]. A removal without an order
// may not: if the first node applied the removal late, it would end a membership that was written in between.
func (r request) isRepeatable() bool {
	return r.isRead() || r.key != "" || r.idempotent && r.effects&(removes|isOrdered) != removes
}

// attempt sends the request to one URL and decodes the reply into value, if any.
// Its error is a *Problem or a *transportError, or says why the reply made no sense.
func (c *Client) attempt(ctx context.Context, at int, r request, value any) (http.Header, error) {
	if !r.isOverdue() && c.passesOver(ctx, at, r) {
		return nil, &transportError{sent: false, err: errFrozen}
	}
	if r.isOverdue() { // perhaps only since the probe
		return nil, &transportError{sent: false, err: errOverdue}
	}
	if stream, ok := value.(*io.ReadCloser); ok {
		return c.open(ctx, at, r, stream)
	}
	watched, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	defer c.watch(watched, at, r, giveUp)()
	attemptCtx, cancel := context.WithTimeout(watched, c.options.AttemptTimeout+r.wait)
	defer cancel()
	trace := attemptTrace{isWrite: !r.isRead(), giveUp: giveUp}
	message, err := r.message(c.traced(attemptCtx, at, &trace), c.urls[at], c.options.Token)
	if err != nil {
		return nil, &transportError{sent: false, err: err}
	}
	if c.options.ExactExpiries && r.effects&adds != 0 {
		message.Header.Set(headerExact, "true")
	}

	status, header, body, err := c.exchange(message)
	if r.bulk {
		c.late.learn(header)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, &transportError{sent: trace.connected.Load(), err: ctx.Err()}
	case err != nil && watched.Err() != nil:
		cause := context.Cause(watched)
		return nil, &transportError{sent: trace.connected.Load(), stale: errors.Is(cause, errResending), err: cause}
	case err != nil && attemptCtx.Err() != nil:
		err = fmt.Errorf("no reply within %s: %w", c.options.AttemptTimeout+r.wait, attemptCtx.Err())
		return nil, &transportError{sent: trace.connected.Load(), err: err}
	case err != nil:
		return nil, &transportError{sent: trace.connected.Load(), stale: trace.reused.Load() && !trace.answered.Load(), err: err}
	case len(body) > replyBytesMax:
		return nil, fmt.Errorf("the reply has more than %d bytes", replyBytesMax)
	case status < 200 || status > 299:
		return nil, problemOf(status, header, body)
	}
	if text, ok := value.(*[]byte); ok {
		*text = body
	} else if value != nil {
		if err := json.Unmarshal(body, value); err != nil {
			return nil, fmt.Errorf("decoding the reply: %w", err)
		}
	}
	if r.reply != nil {
		*r.reply = body
	}
	c.warn(header, body)
	return header, nil
}

// warn passes a reply's warning to [Options.Warned]. The header may cut a long warning, so the body's field takes precedence.
func (c *Client) warn(header http.Header, body []byte) {
	if c.options.Warned == nil {
		return
	}
	var reply struct{ Warning string }
	reply.Warning, _ = strconv.Unquote(header.Get(headerWarning)) // none: ""
	if bytes.Contains(body, []byte(`"warning":`)) {
		_ = json.Unmarshal(body, &reply) // a body that is not an object has no warning
	}
	if reply.Warning != "" {
		c.options.Warned(reply.Warning)
	}
}

// message builds the HTTP request.
func (r request) message(ctx context.Context, base, token string) (*http.Request, error) {
	target := base + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	m, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if token != "" {
		m.Header.Set("Authorization", "Bearer "+token)
	}
	if r.contentType != "" {
		m.Header.Set("Content-Type", r.contentType)
	}
	if r.minVersion != "" {
		m.Header.Set(headerMinVersion, r.minVersion)
	}
	if r.ifMatch != "" {
		m.Header.Set("If-Match", r.ifMatch)
	}
	if r.ifAbsent {
		m.Header.Set("If-None-Match", "*")
	}
	if !r.taken.IsZero() {
		m.Header.Set(headerTaken, strconv.FormatInt(r.taken.UnixMilli(), 10))
		m.Header.Set(headerHeld, strconv.FormatInt(time.Since(r.taken).Milliseconds(), 10))
	}
	if isFragilePath(r.path) {
		m.Header.Set(headerPath, r.path)
	}
	// When a connection that was kept alive breaks, net/http repeats a request with this header, even if the request has
	// reached a node. Only a read may be repeated unseen: see [Client.round].
	if r.question {
		m.Header["Idempotency-Key"] = nil // sends no header
	}
	if r.key != "" {
		m.Header.Set("Idempotency-Key", r.key)
		m.GetBody = nil
	}
	return m, nil
}

// exchange sends the message and reads the reply, up to one byte past its bound.
func (c *Client) exchange(message *http.Request) (int, http.Header, []byte, error) {
	reply, err := c.http.Do(message)
	if err != nil {
		// The method and the URL that url.Error adds are in the error already.
		var outer *url.Error
		if errors.As(err, &outer) {
			err = outer.Err
		}
		return 0, nil, nil, err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, replyBytesMax+1))
	if err != nil {
		return 0, nil, nil, fmt.Errorf("reading the reply: %w", err)
	}
	return reply.StatusCode, reply.Header, body, nil
}

// problemOf makes a Problem of a reply with an error status. If it has no problem document of a node,
// because it is a proxy's, the beginning of its text is the detail.
func problemOf(status int, header http.Header, body []byte) *Problem {
	var document struct {
		Type   string `json:"type"`
		Code   any    `json:"code"` // a proxy's may be a number
		Detail string `json:"detail"`
		Erased int64  `json:"erased"`
		BulkResult
	}
	if err := json.Unmarshal(body, &document); err != nil || document.Detail == "" {
		document.Detail = string(body[:min(len(body), detailBytesMax)])
	}
	problem := &Problem{
		Status:     status,
		Detail:     strings.Join(strings.Fields(document.Detail), " "),
		RetryAfter: retryAfter(header.Get("Retry-After"), time.Now()),
		foreign:    !strings.HasPrefix(document.Type, problemURN),
		partly:     document.Created+document.Renewed+document.Unchanged+document.Expired+document.Deleted+document.Absent+document.Erased > 0,
	}
	if !problem.foreign {
		problem.Code, _ = document.Code.(string)
		problem.cutShort = document.Type == problemURN+"partly-applied"
	}
	if document.Rejected > 0 {
		problem.bulk = &document.BulkResult
	}
	return problem
}

// retryAfter parses the header Retry-After, which holds seconds or a date. It returns 0 for any other value.
func retryAfter(value string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}
