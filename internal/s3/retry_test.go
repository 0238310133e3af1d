package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"headcount/internal/testenv/minio"
)

// memoryStore holds one object. It needs no network, so minutes pass at once under synctest.
type memoryStore struct {
	object, parts []byte
	open          int // multipart uploads

	// fault returns a status and a code in place of the reply, or 0. The status -1 refuses the connection.
	fault func(*http.Request) (status int, code string)
}

func (m *memoryStore) Do(r *http.Request) (*http.Response, error) {
	w, query := httptest.NewRecorder(), r.URL.Query()
	switch status, code := m.fault(r); {
	case status < 0:
		return nil, syscall.ECONNREFUSED
	case status > 0:
		if code == "html" {
			w.Header().Set("Content-Type", "text/html")
		}
		if w.WriteHeader(status); r.Method != http.MethodHead {
			_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, r.Header.Get("X-Amz-Security-Token"))
		}
	case query.Has("uploads"):
		m.parts, m.open = nil, m.open+1
		_, _ = fmt.Fprint(w, "<Result><UploadId>1</UploadId></Result>")
	case query.Has("partNumber"):
		part := make([]byte, r.ContentLength)
		if _, err := io.ReadFull(r.Body, part); err != nil {
			return nil, err
		}
		m.parts = append(m.parts, part...)
	case query.Has("uploadId"):
		if m.open--; r.Method == http.MethodPost {
			m.object = m.parts
		}
	default:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(m.object))
	}
	return w.Result(), nil
}

func (m *memoryStore) connect(t *testing.T) (*Bucket, error) {
	b, _, err := configure(t.Context(), minio.URL)
	must(t, err)
	b.client = sdk.New(b.client.Options(), func(o *sdk.Options) { o.HTTPClient = m })
	return b, b.greet(t.Context())
}

// roundTrip writes an object of two parts, and reads it back.
func (m *memoryStore) roundTrip(t *testing.T) error {
	b, err := m.connect(t)
	if err != nil {
		return err
	}
	data := noise(partBytes + 1)
	if err := b.Replace(t.Context(), "key", func(w io.Writer) error { _, err := w.Write(data); return err }); err != nil {
		return err
	}
	objects, _, err := b.Resolve(t.Context(), "key")
	if err != nil {
		return err
	}
	got, err := io.ReadAll(b.Reader(t.Context(), objects[0]))
	if err == nil && !bytes.Equal(got, data) {
		t.Errorf("read %d bytes, which are not the %d that were written", len(got), len(data))
	}
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inBubble runs a subtest on a fake clock, with the default number of attempts.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		minio.Isolate(t, "https://127.0.0.1:1")
		t.Setenv("AWS_MAX_ATTEMPTS", "")
		synctest.Test(t, test)
	})
}

// failFor has each request that is not spared fail for so long from its first attempt.
func failFor(length time.Duration, status int, code string, spared func(*http.Request) bool) func(*http.Request) (int, string) {
	first := map[string]time.Time{}
	return func(r *http.Request) (int, string) {
		request := r.Method + r.URL.String() + r.Header.Get("Range")
		if first[request].IsZero() {
			first[request] = time.Now()
		}
		if spared(r) || time.Since(first[request]) >= length {
			return 0, ""
		}
		return status, code
	}
}

func isGreeting(r *http.Request) bool { return !strings.HasSuffix(r.URL.Path, "/key") }

func isNone(*http.Request) bool { return false }

func TestEveryRequestOutlastsAMinuteOfFailures(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		spared func(*http.Request) bool
	}{{503, "SlowDown", isNone}, {429, "TooManyRequests", isNone}, {500, "InternalError", isGreeting}, {503, "html", isGreeting}, {-1, "down", isGreeting}} {
		inBubble(t, c.code, func(t *testing.T) {
			must(t, (&memoryStore{fault: failFor(time.Minute, c.status, c.code, c.spared)}).roundTrip(t))
		})
	}
}

func TestWhatWillNotPassIsGivenUp(t *testing.T) {
	for _, c := range []struct {
		status   int
		code     string
		spared   func(*http.Request) bool
		attempts string
		within   time.Duration
		words    string
	}{
		{-1, "no server", isNone, "", time.Second, "connection refused: check the network, the store and AWS_ENDPOINT_URL"},
		{502, "BadGateway", isNone, "", time.Second, "AWS_ENDPOINT_URL"},
		{503, "html", isNone, "", time.Second, "AWS_ENDPOINT_URL"},
		{403, "InvalidAccessKeyId", isNone, "", 0, "check the credentials"},
		{403, "SignatureDoesNotMatch", isNone, "", 0, "no proxy changes"},
		{400, "ExpiredToken", isNone, "", 2 * time.Second, "renew the credentials"},
		{403, "InvalidObjectState", func(r *http.Request) bool { return r.Method != http.MethodGet }, "", 0, "archived: restore it"},
		{503, "SlowDown", isNone, "", patience + 2*pauseMax, "limits the rate"},
		{503, "SlowDown", isGreeting, "2", time.Second, "limits the rate"},
		{-1, "down", isGreeting, "", patience + 2*pauseMax, "was not written: connection refused"},
	} {
		inBubble(t, c.code, func(t *testing.T) {
			t.Setenv("AWS_MAX_ATTEMPTS", c.attempts)
			start := time.Now()
			wantError(t, (&memoryStore{fault: failFor(time.Hour, c.status, c.code, c.spared)}).roundTrip(t), c.words)
			if took := time.Since(start); took > c.within {
				t.Errorf("it took %s, want at most %s", took, c.within)
			}
		})
	}
}

func TestWaitingEndsWithItsContext(t *testing.T) {
	inBubble(t, "throttled", func(t *testing.T) {
		b, err := (&memoryStore{fault: failFor(time.Hour, 503, "SlowDown", isGreeting)}).connect(t)
		must(t, err)
		start := time.Now()
		timed, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		wantError(t, b.Delete(timed, "key"), "SlowDown")
		interrupted, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Second, interrupt)
		wantError(t, b.Delete(interrupted, "key"), "interrupted")
		if took := time.Since(start); took != 20*time.Second {
			t.Errorf("the two took %s", took)
		}
	})
}

func TestCredentialsAreRenewed(t *testing.T) {
	const (
		printed = `{"Version":1,"AccessKeyId":"hunter2","SecretAccessKey":"hunter2","SessionToken":"token-%d","Expiration":%q}`
		stored  = "[p]\naws_access_key_id=hunter2\naws_secret_access_key=hunter2\naws_session_token=token-%d\n# until %s"
	)
	for name, c := range map[string]struct {
		format  string
		claimed time.Duration // how long the keys are said to last; they last for one request
		refused bool
	}{
		"before their end":       {printed, expiryWindow, false},
		"when the store says so": {printed, time.Hour, true},
		"in a file":              {stored, 0, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			path, issued, refused, spent := filepath.Join(t.TempDir(), "keys"), 0, map[string]bool{}, map[string]bool{}
			issue := func() {
				issued++
				must(t, os.WriteFile(path, fmt.Appendf(nil, c.format, issued, time.Now().Add(c.claimed).Format(time.RFC3339)), 0o600))
			}
			if issue(); c.format == printed {
				useProfile(t, "credential_process = cat "+path)
			} else {
				useProfile(t, "")
				t.Setenv("AWS_SHARED_CREDENTIALS_FILE", path)
			}
			store := &memoryStore{fault: func(r *http.Request) (int, string) {
				token := r.Header.Get("X-Amz-Security-Token")
				if spent[token] {
					refused[r.Method] = true
					return http.StatusBadRequest, "ExpiredToken"
				}
				spent[token] = true
				issue()
				return 0, ""
			}}
			must(t, store.roundTrip(t))
			if want := map[bool]int{true: 4}[c.refused]; len(refused) != want {
				t.Errorf("refused %v, want %d methods", refused, want)
			}

			b, err := store.connect(t)
			must(t, err)
			store.fault = func(*http.Request) (int, string) { issue(); return http.StatusBadRequest, "ExpiredToken" }
			wantError(t, b.Delete(t.Context(), "key"), "ExpiredToken (***): renew")
		})
	}
}

func TestAnUploadBeginsAgainIfItsSourceGaveUpWaiting(t *testing.T) {
	data := noise(partBytes + 1)
	for _, c := range []struct {
		throttled, each time.Duration
		calls           int
		words           string
	}{{time.Minute, 0, 2, ""}, {0, 20 * time.Second, uploadsMax, "for one part: if the link is slow"}, {0, 0, 1, "was not written: broken"}} {
		inBubble(t, strconv.Itoa(c.calls), func(t *testing.T) {
			throttle := failFor(c.throttled, 503, "SlowDown", func(r *http.Request) bool { return r.Method != http.MethodPut })
			store := &memoryStore{fault: func(r *http.Request) (int, string) { time.Sleep(c.each); return throttle(r) }}
			b, err := store.connect(t)
			must(t, err)
			calls := 0
			err = b.Replace(t.Context(), "key", func(w io.Writer) error {
				calls++
				start := time.Now()
				if _, err := w.Write(data); err != nil || c.words == "" && time.Since(start) < 15*time.Second {
					return err
				}
				return errors.New("broken")
			})
			if c.words != "" {
				wantError(t, err, c.words)
			} else if err != nil || !bytes.Equal(store.object, data) {
				t.Errorf("stored %d bytes of %d: %v", len(store.object), len(data), err)
			}
			if calls != c.calls || store.open != 0 {
				t.Errorf("%d calls, want %d; %d uploads are open", calls, c.calls, store.open)
			}
		})
	}
}
