// Package webhook sends the feed of changes to the receivers in cluster.yml: in order, at least once, and signed as
// Standard Webhooks specifies.
//
// A webhook is a reader of the feed like any other, whose cursor is stored in PostgreSQL. There is no queue: the leader
// of shard 0 reads a page, posts it, and moves the cursor by compare-and-set. So a receiver holds up nothing but itself,
// and a deposed leader can repeat a batch, but never skip one. subscribe.go says where a webhook begins.
//
// Only the leader's cluster.yml counts. If a node whose file lacks a webhook leads for a time, that webhook is removed, and
// begins with a reset when it returns. A sender's pause and batch size are only in memory, so they start afresh with another
// leader, or when any key of the webhook changes. The position stays in both cases.
package webhook

import (
	"context"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/config"
	"headcount/internal/wait"
	"headcount/pg/feed"
)

// Feed is the part of [feed.Feed] that webhooks use.
type Feed interface {
	Facts() feed.Facts
	Read(ctx context.Context, q feed.Query) (feed.Page, error)
	Position(ctx context.Context, name string) (cursor string, err error)
	Move(ctx context.Context, name, from, to string) (moved bool, err error)
	Subscribe(ctx context.Context, first feed.Subscriptions, change func(feed.Subscriptions)) (feed.Subscriptions, error)
	HasCopied(ctx context.Context, until int64) (bool, error)
	HadEvents(ctx context.Context, titles, except []string) (bool, error)
}

// Set is the webhooks of one node.
type Set struct {
	feed      Feed
	hooks     func() []config.Webhook
	logger    *slog.Logger
	transport *http.Transport // of which each sender has a clone. No client, which would follow redirects and put URLs in errors

	failing, unfed troubles // because of the receiver, and of PostgreSQL
	tallies        sync.Map // of *tally, by name
	behind, lost   troubles
}

// New returns a Set that calls hooks to learn which webhooks are currently configured.
func New(f Feed, hooks func() []config.Webhook, logger *slog.Logger) *Set {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxResponseHeaderBytes = replyBytesMax
	transport.OnProxyConnectResponse = judgeProxy
	return &Set{feed: f, hooks: hooks, logger: logger, transport: transport}
}

// Send runs a sender for each webhook until ctx ends. It is a duty of the leader of shard 0.
func (s *Set) Send(ctx context.Context) {
	var pruning sync.WaitGroup
	defer wait.For(&pruning)
	var kept atomic.Pointer[feed.Subscriptions]
	pruning.Go(func() { s.prune(ctx, kept.Load) })
	running := make(map[string]*sender)
	wait.Every(ctx, time.Second, func() {
		hooks := s.hooks()
		wanted := subscriptionsOf(hooks)
		if s.feed.Facts().WebhooksHeld {
			hooks = nil
		}
		for name, old := range running {
			if !slices.ContainsFunc(hooks, func(hook config.Webhook) bool { return reflect.DeepEqual(hook, old.hook) }) {
				old.stop()
				delete(running, name)
			}
		}
		kept.Store(&wanted) // only now, because a sender that has lost its subscription sends a reset, and subscribes again
		for _, hook := range hooks {
			if running[hook.Name] == nil {
				running[hook.Name] = s.start(ctx, hook)
			}
		}
	})
	for _, old := range running {
		old.stop()
	}
}

// released returns the webhooks, unless the cluster holds them.
func (s *Set) released() []config.Webhook {
	if s.feed.Facts().WebhooksHeld {
		return nil
	}
	return s.hooks()
}

func (s *Set) start(ctx context.Context, hook config.Webhook) *sender {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	started := &sender{Set: s, hook: hook, tally: s.tallyOf(hook.Name), batchMax: hook.BatchMax, connections: s.transport.Clone(), stop: func() { cancel(); running.Wait() }}
	started.began = s.feed.Facts().Now
	running.Go(func() { started.run(ctx) })
	return started
}
