//go:build linux

// Package follow reads the feed of changes as its users do, and rebuilds the members from it. A [Reader] is the
// command, killed again and again, and a [Receiver] is a webhook that fails at random. Each fills a [Replay].
//
// Neither ever lists the members to catch up, since that would hide lost events: a 410 or a reset fails the test.
package follow

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"headcount/pg/feed"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// Replay is what a reader knows of segments that were empty when their watches began. Its methods may be called from
// any goroutine.
type Replay struct {
	mu      sync.Mutex
	events  []feed.Change               // without repeats
	changes map[workload.Membership]int // odd for a member
	totals  map[string]int
}

func newReplay(faults ...string) *Replay {
	r := &Replay{changes: map[workload.Membership]int{}, totals: map[string]int{}}
	for _, kind := range append(faults, "entered", "removed", "expired", "emptied", "replaced") {
		r.totals[kind] = 0
	}
	return r
}

// apply takes an event. If that is a repeat, it returns how far back it lies, from 1 up.
func (r *Replay) apply(c feed.Change) (back int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.EventID, c.UserID = cmp.Or(c.EventID, c.Event), cmp.Or(c.UserID, c.User) // the command leaves them out
	at, _ := slices.BinarySearchFunc(r.events, c.Event, func(e feed.Change, id string) int { return strings.Compare(e.Event, id) })
	if at < len(r.events) {
		if r.events[at] != c {
			return 0, fmt.Errorf("%+v comes after %+v, and is no repeat", c, r.events[at])
		}
		r.totals["repeated"]++
		return len(r.events) - at, nil
	}
	key := workload.Membership{ID: c.User, Segment: c.Segment}
	if want := []string{"entered", "left"}[r.changes[key]%2]; c.Change != want || (c.Reason == "") != (want == "entered") {
		before := slices.DeleteFunc(slices.Clone(r.events), func(e feed.Change) bool { return e.User != c.User || e.Segment != c.Segment })
		return 0, fmt.Errorf("%+v, want %s after %+v", c, want, before)
	}
	r.events = append(r.events, c)
	r.changes[key]++
	r.totals[cmp.Or(c.Reason, c.Change)]++
	return 0, nil
}

func (r *Replay) count(fault string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals[fault]++
}

// Totals counts each kind of event, and the reader's own faults. What has not happened is there with 0.
func (r *Replay) Totals() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.totals)
}

// Events returns all events so far, each once.
func (r *Replay) Events() []feed.Change {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.events)
}

// Entries returns how often a user has entered a segment.
func (r *Replay) Entries(key workload.Membership) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return (r.changes[key] + 1) / 2
}

// Compare says how the rebuilt members of a segment differ from those that a node has.
func (r *Replay) Compare(ctx context.Context, n *harness.Node, segment string) error {
	rebuilt := Set{}
	r.mu.Lock()
	for key, changes := range r.changes {
		if key.Segment == segment && changes%2 == 1 {
			rebuilt[key.ID] = 1
		}
	}
	r.mu.Unlock()
	return rebuilt.Compare(ctx, n, segment)
}
