package webhook_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/internal/config"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/webhook"
	"headcount/pgsink"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

// site is a cluster that watches sports and patients, with the real copy and feed, and the receiver of the webhook crm.
type site struct {
	*copytest.Cluster
	sink     *pgsink.Sink
	url      string
	stopCopy func()
	set      *webhook.Set
	stopSet  func()

	mu      sync.Mutex
	got     []string // "reset", or a user and a change
	refuses bool
}

func newSite(t *testing.T) *site {
	t.Parallel()
	s := &site{Cluster: copytest.NewCluster(t, 1), stopSet: func() {}}
	var err error
	if s.sink, err = pgsink.OpenWithoutSeat(s.URL, pgsink.Options{AckRows: 1, BackoffMax: 50 * time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.sink.Close)
	s.sink.Feed().Cluster = s.Cluster
	s.Watch(s.sink, "sports", "patients")
	s.startCopy()
	receiver := httptest.NewServer(s)
	t.Cleanup(receiver.Close)
	s.url = receiver.URL
	return s
}

func (s *site) startCopy() {
	s.stopCopy = copytest.Go(s, func(ctx context.Context) error {
		return s.sink.Run(ctx, pgsink.Stream{Incarnation: copytest.Incarnation}, s.Shards[0])
	})
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Type string
		Data struct{ Changes []feed.Change }
	}
	err := json.NewDecoder(r.Body).Decode(&message)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.refuses {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if message.Type == "reset" {
		s.got = append(s.got, "reset")
	}
	for _, c := range message.Data.Changes {
		if event := c.User + " " + c.Change; !slices.Contains(s.got, event) { // a batch may come again
			s.got = append(s.got, event)
		}
	}
}

// lead replaces the leader by one that has these webhooks.
func (s *site) lead(hooks ...config.Webhook) {
	s.stopSet()
	set := webhook.New(s.sink.Feed(), func() []config.Webhook { return hooks }, slog.New(slog.DiscardHandler))
	s.set, s.stopSet = set, copytest.Go(s, func(ctx context.Context) error { set.Send(ctx); return nil })
}

func (s *site) crm(segments ...string) config.Webhook {
	return config.Webhook{Name: "crm", URL: s.url, Segments: segments, Timeout: time.Minute, BatchMax: 100}
}

// awaitSubscriptions waits until the database has these, as JSON.
func (s *site) awaitSubscriptions(want string) {
	s.Helper()
	s.Await(`EXISTS (SELECT FROM headcount_webhooks WHERE name = '(subscriptions)' AND after = '` + want + `')`)
}

func (s *site) enter(id, segment string) { s.Write(copytest.Put(id, segment, 4_000_000_000)) }

// enterAndErase leaves the ID of an erased user in the feed of each segment.
func (s *site) enterAndErase(id string, segments ...string) {
	for _, segment := range segments {
		s.enter(id, segment)
	}
	s.Write(copytest.Erase(id))
}

func (s *site) refuse(yes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuses = yes
}

// want waits for the last of the messages, and compares all.
func (s *site) want(messages ...string) {
	s.Helper()
	var got []string
	pgtest.Eventually(s, "the last message", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		got = slices.Clone(s.got)
		return slices.Contains(got, messages[len(messages)-1])
	})
	if !slices.Equal(got, messages) {
		s.Fatalf("got %q, want %q", got, messages)
	}
}

func TestANewWebhookBeginsNow(t *testing.T) {
	s := newSite(t)
	s.lead()
	s.awaitSubscriptions(`{}`)
	s.enterAndErase("copied", "sports")
	s.Drain()
	s.stopCopy()
	s.enterAndErase("uncopied", "sports")

	s.lead(s.crm("sports"))
	pgtest.Eventually(t, "the wait for the copy", func() bool {
		status := s.set.Status()
		return len(status) == 1 && status[0].State == "waiting"
	})
	s.startCopy()
	pgtest.Eventually(t, "the beginning", func() bool { return s.set.Status()[0].State == "delivering" })
	s.enter("patient", "patients")
	s.enter("fan", "sports")
	s.want("reset", "fan entered")
}

func TestAWebhookThatSkipsNothingGetsNoReset(t *testing.T) {
	s := newSite(t)
	s.lead()
	s.awaitSubscriptions(`{}`)
	s.enter("patient", "patients")
	s.Drain()
	s.lead(s.crm("sports"))
	s.awaitSubscriptions(`{"crm":["sports"]}`)
	s.enter("fan", "sports")
	s.want("fan entered")

	s.lead(s.crm("patients", "sports"))
	s.awaitSubscriptions(`{"crm":["patients","sports"]}`)
	s.lead(s.crm()) // no other segment has had an event
	s.awaitSubscriptions(`{"crm":null}`)
	s.enter("next", "patients")
	s.want("fan entered", "reset", "next entered")
}

func TestAWidenedWebhookKeepsItsBacklogAndGetsNoHistory(t *testing.T) {
	s := newSite(t)
	s.refuse(true)
	s.lead(s.crm("sports"))
	s.enter("first", "sports")
	s.enterAndErase("erased", "patients")
	s.enter("second", "sports")
	s.Drain()
	s.awaitSubscriptions(`{"crm":["sports"]}`)

	widened := s.crm()
	widened.BatchMax = 1
	s.lead(widened)
	s.refuse(false)
	s.awaitSubscriptions(`{"crm":null}`)
	s.enter("patient", "patients")
	s.want("first entered", "second entered", "reset", "patient entered")
}

func TestWhatIsAskedForAgainBeginsAnew(t *testing.T) {
	for name, c := range map[string]struct {
		between       func(*site)
		subscriptions string
	}{
		"a name":    {func(s *site) { s.lead() }, `{}`},
		"a segment": {func(s *site) { s.refuse(true); s.lead(s.crm("sports")); s.enter("early", "sports") }, `{"crm":["sports"]}`},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.lead(s.crm("patients", "sports"))
			s.enter("early", "patients")
			s.want("early entered")
			c.between(s)
			s.awaitSubscriptions(c.subscriptions)
			s.enterAndErase("erased", "patients")
			s.Drain()

			s.lead(s.crm("patients", "sports"))
			s.refuse(false)
			s.awaitSubscriptions(`{"crm":["patients","sports"]}`)
			s.enter("late", "patients")
			s.want("early entered", "reset", "late entered")
		})
	}
}

// 0.7.0 keeps no subscriptions, and stores a position only once a webhook has an event to send.
func TestAWebhookOfAnEarlierReleaseSkipsNothing(t *testing.T) {
	for name, hasPosition := range map[string]bool{"with a position": true, "without one": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			if hasPosition {
				s.enter("delivered", "sports")
				pgtest.Exec(t, s.URL, `INSERT INTO headcount_webhooks VALUES ('crm', $1)`, s.Expect(s.sink, "", "delivered entered"))
			}
			s.enter("waiting", "sports")
			s.Drain()
			s.lead(s.crm("sports"))
			s.want("waiting entered")
		})
	}
}

func TestADatabaseFromBeforeASubscriptionGivesAReset(t *testing.T) {
	s := newSite(t)
	s.lead(s.crm("sports"))
	s.enter("early", "sports")
	s.want("early entered")
	s.stopSet()
	pgtest.Exec(t, s.URL, `DELETE FROM headcount_webhooks; INSERT INTO headcount_webhooks VALUES ('(subscriptions)', '{}')`)
	s.enter("missed", "sports")
	s.Drain()
	s.lead(s.crm("sports"))
	s.want("early entered", "reset")
}

func TestResettingThePositionsKeepsTheSubscriptions(t *testing.T) {
	s := newSite(t)
	s.lead()
	s.awaitSubscriptions(`{}`)
	s.stopSet()
	pgtest.Exec(t, s.URL, feed.SQLResetWebhooks)
	s.awaitSubscriptions(`{}`)
}
