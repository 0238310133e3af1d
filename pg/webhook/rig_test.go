package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"headcount/internal/config"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/pg/feed"
)

// rig is a set, a receiver and a feed in memory, so that hours pass at once. The system tests use PostgreSQL.
type rig struct {
	t     *testing.T
	set   *Set
	conns pipes

	sync.Mutex // the test holds it, except in pass and stop
	hooks      []config.Webhook
	answer     http.HandlerFunc
	got        []request
	events     []feed.Change // a cursor is an index
	deleted    int
	held       bool
	outage     error // of PostgreSQL
	positions  map[string]string
	subscribed feed.Subscriptions
}

type request struct {
	id, what string // the type, and then the users
	at       time.Time
}

func withRig(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, conns: make(pipes), answer: status(204), positions: map[string]string{}, hooks: []config.Webhook{{
			Name: "crm", URL: "http://u:geheim@127.0.0.1/geheim?geheim", Timeout: 15 * time.Second, BatchMax: 3,
			Secrets: [][]byte{[]byte("old"), []byte("new")}, Headers: map[string]string{"x-api-key": "geheim"},
		}}}
		r.set = New(r, func() []config.Webhook { r.Lock(); defer r.Unlock(); return slices.Clone(r.hooks) }, slog.New(slog.DiscardHandler))
		r.set.transport.DialContext = r.conns.dial
		server := &http.Server{Handler: r}
		go server.Serve(r.conns)
		t.Cleanup(func() { server.Close() })
		r.Lock()
		defer r.Unlock()
		test(t, r)
	})
}

func (r *rig) start(duty func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { duty(ctx) })
	r.t.Cleanup(running.Wait)
	return func() { r.Unlock(); cancel(); running.Wait(); r.Lock() }
}

func (r *rig) pass(d time.Duration) {
	r.Unlock()
	defer r.Lock()
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) add(users ...string) {
	for _, user := range users {
		r.events = append(r.events, feed.Change{Event: strconv.Itoa(len(r.events) + 1), Time: time.Now().Unix(), User: user})
	}
}

// wantMessages compares what a receiver has that skips a repeated ID.
func (r *rig) wantMessages(want ...string) {
	r.t.Helper()
	var got []string
	for _, m := range slices.CompactFunc(slices.Clone(r.got), func(a, b request) bool { return a.id == b.id }) {
		got = append(got, m.what)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func (r *rig) wantFindings(words string, want ...finding.Code) {
	r.t.Helper()
	r.Unlock()
	defer r.Lock()
	found := r.set.Findings()
	text := strings.Join(finding.Texts(found), "\n")
	same := slices.EqualFunc(found, want, func(f finding.Finding, code finding.Code) bool { return f.Code == code })
	if !same || !strings.Contains(text, words) || strings.Contains(text, "geheim") {
		r.t.Errorf("got %q, want %v with %q and no secret", text, want, words)
	}
}

func (r *rig) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	for _, secret := range []string{"old", "new"} {
		verifier, _ := standardwebhooks.NewWebhookRaw([]byte(secret))
		if err := verifier.Verify(body, q.Header); err != nil {
			r.t.Error(err)
		}
	}
	var m struct {
		Type, Cluster, Incarnation string
		Data                       data
	}
	if _, password, _ := q.BasicAuth(); json.Unmarshal(body, &m) != nil || password != "geheim" || q.RequestURI != "/geheim?geheim" {
		r.t.Errorf("a request for %s with the password %q and %s", q.RequestURI, password, body)
	}
	if m.Cluster != "test" || m.Incarnation != "first" || q.Header.Get("X-Api-Key") != "geheim" {
		r.t.Errorf("a request with %v and %s", q.Header, body)
	}
	for _, c := range m.Data.Changes {
		m.Type += " " + c.User
	}
	r.Lock()
	r.got = append(r.got, request{q.Header.Get("webhook-id"), m.Type, time.Now()})
	answer := r.answer
	r.Unlock()
	answer(w, q)
}

func status(code int, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if header != nil {
			w.Header().Set(header[0], header[1])
		}
		w.WriteHeader(code)
	}
}

func hang(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() }

func (r *rig) Read(ctx context.Context, q feed.Query) (feed.Page, error) {
	r.Lock()
	events, deleted := r.events, r.deleted
	r.Unlock()
	from, _ := strconv.Atoi(cmp.Or(q.After, strconv.Itoa(deleted)))
	if q.After == feed.Now {
		from = len(events)
	} else if from < deleted || q.After == feed.Anew {
		return feed.Page{}, feed.ErrGone
	}
	to := min(from+q.Limit, len(events))
	page := feed.Page{Changes: events[from:to], From: strconv.Itoa(from), Next: strconv.Itoa(to), More: to < len(events)}
	if from == to {
		wait.Pause(ctx, q.Wait)
	} else {
		page.Age = time.Since(time.Unix(events[from].Time, 0))
	}
	return page, ctx.Err()
}

func (r *rig) Facts() feed.Facts {
	r.Lock()
	defer r.Unlock()
	return feed.Facts{Name: "test", Incarnation: "first", WebhooksHeld: r.held}
}

func (r *rig) Position(_ context.Context, name string) (string, error) {
	r.Lock()
	defer r.Unlock()
	return r.positions[name], r.outage
}

func (r *rig) Move(_ context.Context, name, from, to string) (moved bool, _ error) {
	r.Lock()
	defer r.Unlock()
	if moved = r.positions[name] == from; moved {
		r.positions[name] = to
	}
	return moved, nil
}

func (r *rig) Subscribe(_ context.Context, first feed.Subscriptions, change func(feed.Subscriptions)) (feed.Subscriptions, error) {
	r.Lock()
	defer r.Unlock()
	if r.subscribed == nil {
		r.subscribed = maps.Clone(first)
	}
	change(r.subscribed)
	return maps.Clone(r.subscribed), r.outage
}

func (r *rig) HasCopied(context.Context, int64) (bool, error) { return true, nil }

func (r *rig) HadEvents(context.Context, []string, []string) (bool, error) {
	r.Lock()
	defer r.Unlock()
	return len(r.events) > 0, nil
}

// pipes is a listener without a network.
type pipes chan net.Conn

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p <- server
	return client, nil
}

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
