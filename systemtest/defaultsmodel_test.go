package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/client"
	"headcount/pg/feed"
	"headcount/systemtest/internal/harness"
)

// fate is what becomes of a user of a [shop].
type fate int

const (
	stays fate = iota
	optsOut
	optsOutFirst // before the first tag
	optsOutAndIsErased
	isSuppressed
	isErased // without a suppression, and so is not tagged or imported afterwards
	fates
)

// moment counts the steps of the model. The zero moment has not come yet.
type moment int

func (m moment) by(other moment) bool { return m != 0 && m <= other }

// promise is what the cluster has acknowledged about a user. No opt-out is lifted, and nobody who is erased may come back.
type promise struct {
	fate             fate
	optedOut, erased moment
	erasing          bool // an erasure may have been sent
}

// What must succeed again and again, so that the test cannot pass for want of answers. An export takes some seconds.
var (
	quickSuccesses = []string{"opt-out", "erasure", "import", "sync", "lookup", "list"}
	slowSuccesses  = []string{"export", "export of the table"}
)

// promises is the model: a plain map of users. Each answer is judged by the moment before its request.
type promises struct {
	t *testing.T

	mu        sync.Mutex
	latest    moment
	users     map[string]*promise
	known     []string // the users whom anybody may tag and import
	synced    moment   // before the last sync that has succeeded
	succeeded map[string]int
	faults    int
}

func newPromises(t *testing.T) *promises {
	return &promises{t: t, latest: 1, users: map[string]*promise{}, succeeded: map[string]int{}}
}

func (p *promises) with(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *promises) now() (m moment) {
	p.with(func() { m = p.latest })
	return m
}

func (p *promises) count(what string) { p.with(func() { p.succeeded[what]++ }) }

func (p *promises) tally() (all map[string]int) {
	p.with(func() { all = maps.Clone(p.succeeded) })
	return all
}

// acknowledge sets a moment of a promise.
func (p *promises) acknowledge(what string, m *moment) {
	p.with(func() {
		p.latest++
		*m = p.latest
		p.succeeded[what]++
	})
}

// await waits until each of some things has succeeded so many times more than in an earlier tally. It ends a test that has failed.
func (p *promises) await(when string, things []string, more int, before map[string]int) {
	p.t.Helper()
	harness.Eventually(p.t, 90*time.Second, "answers "+when, func() error {
		if p.t.Failed() {
			p.t.Fatal("the promises were broken ", when)
		}
		now := p.tally()
		if missing := slices.DeleteFunc(slices.Clone(things), func(what string) bool { return now[what] >= before[what]+more }); len(missing) > 0 {
			return fmt.Errorf("%q do not succeed", missing)
		}
		return nil
	})
}

// awaitMore waits until all that is quick has succeeded several times more.
func (p *promises) awaitMore(when string) {
	p.t.Helper()
	p.await(when, quickSuccesses, 3, p.tally())
}

// broken reports the first faults. The caller holds the lock.
func (p *promises) broken(format string, arguments ...any) {
	if p.faults++; p.faults <= 10 {
		p.t.Errorf(format, arguments...)
	}
}

// judgeMembers wants nobody who was erased by one moment, or has opted out by another.
func (p *promises) judgeMembers(what string, ids []string, erased, optedOut moment) {
	p.with(func() {
		for _, id := range ids {
			if u := p.users[id]; u == nil || u.erased.by(erased) || u.optedOut.by(optedOut) {
				p.broken("%s at moment %d has %s: %+v", what, erased, id, u)
			}
		}
	})
}

func (p *promises) judgeLookup(found client.User, asked moment) {
	isOut := slices.ContainsFunc(found.Segments, func(s client.UserSegment) bool { return s.Title == "optout" })
	p.with(func() {
		if u := p.users[found.ID]; u.erased.by(asked) && len(found.Segments) > 0 || u.optedOut.by(asked) && !u.erasing && !isOut {
			p.broken("a lookup at moment %d gives %+v: %+v", asked, found, u)
		}
	})
}

// judgeEvents checks what the receiver of a webhook has got, which was added at some moment. The error says that the
// receiver still has somebody whom it must forget.
func (p *promises) judgeEvents(events []feed.Change, added moment) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	type membership struct{ user, segment string }
	members, forgotten, kinds, last := map[membership]bool{}, map[string]bool{}, map[string]bool{}, ""
	for _, e := range events {
		if e.Event <= last { // a batch may come again
			continue
		}
		u, enters := p.users[e.User], e.Change == "entered"
		switch {
		case e.Segment != "news" && e.Segment != reachableNow:
			p.t.Fatalf("the webhook has not asked for %+v", e)
		case u.erased.by(added):
			p.t.Fatalf("the webhook was added at moment %d, and gets %+v: %+v", added, e, u)
		case enters && (forgotten[e.User] || e.Segment == reachableNow && u.fate == optsOutFirst):
			p.t.Fatalf("the webhook hands out %+v: %+v", e, u)
		}
		last, members[membership{e.User, e.Segment}] = e.Event, enters
		forgotten[e.User] = forgotten[e.User] || e.Change == "erased"
		kinds[e.Change+" "+e.Segment] = true
	}
	for m, stays := range members {
		if u := p.users[m.user]; stays && (u.erased != 0 || m.segment == reachableNow && u.optedOut != 0) {
			return fmt.Errorf("it has %v: %+v", m, u)
		}
	}
	if !kinds["entered news"] || !kinds["erased news"] || !kinds["entered "+reachableNow] {
		return errors.New("it has had too few kinds of event to judge")
	}
	return nil
}
