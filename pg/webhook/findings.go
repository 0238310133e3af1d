package webhook

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"headcount/internal/config"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/pg/feed"
)

const (
	failingAfter = 10 * time.Second // without a success
	behindAfter  = time.Minute      // that an event has waited
	lagEvery     = 5 * time.Second
)

// Findings returns what this node knows to be wrong with the webhooks.
func (s *Set) Findings() []finding.Finding {
	hooks := s.hooks()
	if len(hooks) > 0 && s.feed.Facts().WebhooksHeld {
		return []finding.Finding{finding.New(finding.WebhooksHeld, "this cluster was restored or recovered, and sends no webhook until you dismiss this finding")}
	}
	var found []finding.Finding
	if f, n := s.lost.finding(finding.WebhookLost, hooks, 0); n > 0 {
		found = append(found, f)
	}
	if f, n := s.failing.finding(finding.WebhookFailing, hooks, failingAfter); n > 0 {
		found = append(found, f)
	} else if f, n := s.unfed.finding(finding.WebhookFailing, hooks, failingAfter); n > 0 {
		f.Dismissible = false // so a record always stands for a receiver
		f = f.Advise("check that the leader of shard 0 reaches PostgreSQL, and can use the tables of the feed")
		found = append(found, f.MayFollow("the webhooks wait for PostgreSQL, which holds their events", finding.PostgresDown))
	}
	switch f, n := s.behind.finding(finding.WebhookBehind, hooks, 0); {
	case n == 1: // a webhook that keeps failing is behind, so it is this one
		found = append(found, f.MayFollow("", finding.WebhookFailing, finding.PostgresDown))
	case n > 1:
		found = append(found, f.MayFollow("", finding.PostgresDown))
	}
	return found
}

// WatchLag compares the webhooks' positions with the end of the feed until ctx ends. Every node runs it, so that lag is noticed
// even if no node sends, as when the leader's cluster.yml lacks the webhook.
func (s *Set) WatchLag(ctx context.Context) {
	wait.Every(ctx, lagEvery, func() {
		for _, hook := range s.released() {
			lag, err := s.lag(ctx, hook)
			if err == nil {
				s.tallyOf(hook.Name).lag.Store(&lag)
			} else {
				s.tallyOf(hook.Name).lag.Store(nil)
			}
			switch {
			case errors.Is(err, feed.ErrGone):
				s.behind.set(hook.Name, time.Now(), "is at a position that the feed no longer has")
			case err != nil: // what was last known stands; the sender reports the error
			case lag > behindAfter:
				s.behind.set(hook.Name, time.Now(), fmt.Sprintf("is %v behind the feed", lag.Round(time.Second)))
			default:
				s.behind.end(hook.Name)
			}
		}
	})
}

func (s *Set) lag(ctx context.Context, hook config.Webhook) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, feedTimeout)
	defer cancel()
	stored, err := s.feed.Position(ctx, hook.Name)
	if err != nil {
		return 0, err
	}
	q := feed.Query{After: stored, Limit: 1}
	if stored == "" { // a position passes the events of all segments, so only without one need they be searched
		q.Segments = hook.Segments
	}
	page, err := s.feed.Read(ctx, q)
	if errors.Is(err, feed.ErrGone) { // the hole may be in another segment
		q.Segments = hook.Segments
		page, err = s.feed.Read(ctx, q)
	}
	return page.Age, err
}

// troubles are the troubles of one kind, by the name of the webhook. Each entry has one writing goroutine.
type troubles struct{ byName sync.Map }

type trouble struct {
	since time.Time
	what  string // follows the name in a sentence
}

func (t *troubles) get(name string) (trouble, bool) {
	value, _ := t.byName.Load(name)
	found, ok := value.(trouble)
	return found, ok
}

func (t *troubles) set(name string, since time.Time, what string) {
	t.byName.Store(name, trouble{since, what})
}

// extend is like set, but keeps the start time of a trouble that has not ended.
func (t *troubles) extend(name string, since time.Time, what string) {
	if old, ok := t.get(name); ok {
		since = old.since
	}
	t.set(name, since, what)
}

func (t *troubles) end(name string) { t.byName.Delete(name) }

// finding names all webhooks whose trouble has lasted, and returns how many they are.
func (t *troubles) finding(code finding.Code, hooks []config.Webhook, lasted time.Duration) (finding.Finding, int) {
	var clauses []string
	var latest int64
	for _, hook := range hooks {
		if found, ok := t.get(hook.Name); ok && time.Since(found.since) >= lasted {
			clauses, latest = append(clauses, "webhook "+hook.Name+" "+found.what), max(latest, found.since.Unix())
		}
	}
	f := finding.New(code, "%s", strings.Join(clauses, "; "))
	if f.Dismissible {
		f = f.At(latest)
	}
	return f, len(clauses)
}
