package webhook

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv/scrape"
	"headcount/pg/feed"
)

func TestABatchStaysTheSameUntilItIsTaken(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.answer = status(500)
		r.add("a")
		r.start(r.set.Send)
		r.pass(5 * time.Second)
		r.wantFindings("")
		r.add("b", "c", "d", "e")
		r.pass(time.Hour)
		r.wantFindings("webhook crm fails: the receiver answers 500", finding.WebhookFailing)
		if n := len(r.got); n < 120 || n > 180 {
			t.Errorf("%d attempts in an hour", n)
		}
		r.answer = status(200)
		r.pass(backoffMax)
		r.wantMessages("changes a", "changes b c d", "changes e")
		r.wantFindings("")
	})
}

func TestPausesAndReasonsOfFailures(t *testing.T) {
	echo := func(w http.ResponseWriter, q *http.Request) {
		conn, _, _ := w.(http.Hijacker).Hijack()
		fmt.Fprintln(conn, q.Method, q.RequestURI)
		conn.Close()
	}
	for _, c := range []struct {
		answer http.HandlerFunc
		pause  time.Duration
		words  string
	}{
		{status(429, "Retry-After", "120"), 2 * time.Minute, "waits for 2m0s"},
		{status(503, "Retry-After", "Sat, 01 Jan 2000 00:10:00 GMT"), 10 * time.Minute, "503"}, // synctest begins on that day
		{status(503, "Retry-After", "99999999999999999999999"), time.Hour, "503"},
		{status(503, "Retry-After", "-1"), 0, "503"},
		{status(410), time.Hour, "410"},
		{status(413), 0, "halved"},
		{status(307, "Location", "/geheim/other"), 0, "redirects"},
		{hang, 15 * time.Second, "within 15s"},
		{echo, 0, "valid HTTP reply"},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.answer = c.answer
			r.add("a")
			r.start(r.set.Send)
			r.pass(c.pause + failingAfter)
			r.wantFindings(c.words, finding.WebhookFailing)
			if got := r.got[1].at.Sub(r.got[0].at); got == 0 || got < c.pause || got > c.pause+backoffMin {
				t.Errorf("%s: a pause of %v, want %v", c.words, got, c.pause)
			}
		})
	}
}

func TestTheNextLeaderGoesOnAndKnowsOfTheFailure(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.add("a")
		depose := r.start(r.set.Send)
		r.pass(time.Second)
		r.answer = hang
		r.add("b")
		r.pass(time.Minute)
		depose()
		r.wantFindings("")
		r.start(r.set.Send)
		r.pass(time.Second)
		r.wantFindings("crm", finding.WebhookFailing)
		r.wantMessages("changes a", "changes b")
	})
}

func TestAnOutageOfPostgresIsToldFromAFailureOfTheReceiver(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.outage = errors.New("connection refused")
		r.add("a")
		r.start(r.set.Send)
		r.pass(time.Hour)
		r.wantFindings("connection refused: check that the leader of shard 0 reaches PostgreSQL", finding.WebhookFailing)
		r.outage = nil
		r.pass(feedBackoffMax)
		r.wantFindings("")
		r.wantMessages("changes a")

		r.answer = status(500)
		r.add("b")
		r.pass(time.Minute)
		r.outage = errors.New("connection refused")
		r.pass(time.Hour)
		r.wantFindings("the receiver answers 500", finding.WebhookFailing)
	})
}

func TestStatusAndMetricsCountWhatTheReceiverGot(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		want := func(samples string, status ...Status) {
			t.Helper()
			r.Unlock()
			defer r.Lock()
			text := scrape.Samples(t, r.set.Collect)
			got := strings.Join(strings.Fields(strings.NewReplacer("headcount_webhook_", "", `{webhook="crm"}`, "").Replace(text)), " ")
			if got != samples || !slices.Equal(r.set.Status(), status) {
				t.Errorf("got %s and %v, want %s and %v", got, r.set.Status(), samples, status)
			}
		}
		want("deliveries_total 0 events_total 0 failures_total 0")
		r.answer = status(429, "Retry-After", "62")
		r.add("a", "b", "c", "d")
		depose := r.start(r.set.Send)
		r.pass(time.Minute)
		r.start(r.set.WatchLag)
		r.pass(0)
		want("deliveries_total 0 events_total 0 failures_total 1 lag_seconds 60", Status{Name: "crm", State: "failing", LagSeconds: 60})
		r.answer = status(200)
		at := time.Now().Unix() + 2
		r.pass(time.Minute)
		want("deliveries_total 2 events_total 4 failures_total 1 lag_seconds 0", Status{Name: "crm", State: "delivering", Events: 4, DeliveredAt: at})
		r.outage = errors.New("connection refused")
		depose()
		r.pass(lagEvery)
		want("deliveries_total 2 events_total 4 failures_total 1")
	})
}

func TestDeletedEventsAreNotRetriedButAnnounced(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.answer = status(500)
		r.add("erased", "a")
		r.start(r.set.Send)
		r.pass(time.Second)
		r.deleted = 1
		r.pass(time.Minute)
		r.add("b") // the receiver may have listed the members before this
		r.answer = status(200)
		r.pass(time.Minute)
		r.wantMessages("changes erased a", "reset", "changes b")
		r.wantFindings("crm", finding.WebhookLost)
	})
}

func TestLagIsFoundWithoutASender(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.add("a")
		r.start(r.set.WatchLag)
		r.pass(behindAfter)
		r.wantFindings("")
		r.pass(2 * lagEvery)
		r.wantFindings("webhook crm is 1m", finding.WebhookBehind)
		r.start(r.set.Send)
		r.pass(2 * lagEvery)
		r.wantFindings("")
	})
}

func TestAReloadTouchesOnlyWhatHasChanged(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.answer = status(410)
		r.add("a", "b")
		r.start(r.set.Send)
		r.pass(time.Minute)
		r.answer = status(200)
		r.hooks = append(r.hooks, r.hooks[0])
		r.hooks[1].Name = "ads"
		r.pass(time.Minute)
		r.wantFindings("crm", finding.WebhookFailing)
		r.hooks[0].BatchMax = 1
		r.pass(time.Minute)
		r.wantFindings("")
		r.hooks = nil
		r.pass(time.Minute)
		r.add("c")
		r.pass(time.Minute)
		r.wantMessages("changes a b", "reset", "changes a", "changes b")
	})
}

func TestABatchThatIsTooLargeIsHalved(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.hooks[0].BatchMax = 8
		r.answer = func(w http.ResponseWriter, _ *http.Request) {
			r.Lock()
			defer r.Unlock()
			if len(r.got[len(r.got)-1].what) > len("changes a b") {
				w.WriteHeader(http.StatusRequestEntityTooLarge)
			}
		}
		r.add("a", "b", "c", "d", "e")
		r.start(r.set.Send)
		r.pass(time.Second)
		r.wantMessages("changes a b c d e", "changes a b", "changes c d", "changes e")
	})
}

func TestHeldWebhooksBeginWithAReset(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.held, r.positions["crm"] = true, feed.Anew
		r.add("a")
		r.start(r.set.Send)
		r.start(r.set.WatchLag)
		r.pass(time.Hour)
		r.wantMessages()
		r.wantFindings("restored", finding.WebhooksHeld)
		r.held = false
		r.pass(2 * time.Second)
		r.add("b")
		r.pass(time.Minute)
		r.wantMessages("reset", "changes b")
		r.wantFindings("")
	})
}
