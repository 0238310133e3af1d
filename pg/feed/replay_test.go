package feed

import (
	"math"
	"slices"
	"testing"
)

const (
	watchA, watchB = 1, 2 // the numbers of the watches of segments a and b
	unguarded      = 0
)

var twoWatches = Watches{Revision: 2, numbers: map[string]int64{"a": watchA, "b": watchB}}

type recordedEvent struct {
	id, segment string
	what        Op
	at          int64
	guard       int64 // the event is dropped if the user's timer of this watch has gone off meanwhile
}

type recordedTimer struct {
	id    string
	watch int64
	due   int64 // 0 ends the timer
}

// replayOf returns what [Watches.Begin] would for a database with the stored memberships and buckets of ten seconds.
func replayOf(horizon int64, stored []membership, steps []Step) *Replay {
	r := &Replay{
		watches: twoWatches, state: state{bucket: 10, horizon: horizon},
		users: map[string][]*membership{}, keys: map[key]*membership{},
	}
	for _, s := range steps {
		if s.Op == Erase {
			r.users[s.ID] = nil
		}
	}
	for _, s := range steps {
		if s.Op != Erase {
			r.membership(key{s.ID, s.Segment})
		}
	}
	for _, m := range stored {
		*r.membership(m.key) = m
	}
	return r
}

// recordRows calls [Replay.Record], and turns the columns that it gives to headcount_record into rows.
func recordRows(r *Replay, steps ...Step) (events []recordedEvent, timers []recordedTimer) {
	arguments := r.Record(steps, 0).arguments
	ids, segments, whats := arguments[2].([]string), arguments[3].([]string), arguments[4].([]string)
	ats, guards := arguments[5].([]int64), arguments[6].([]int64)
	for i, id := range ids {
		events = append(events, recordedEvent{id, segments[i], Op(whats[i]), ats[i], guards[i]})
	}
	timerIDs, watches, dues := arguments[7].([]string), arguments[8].([]int64), arguments[9].([]int64)
	for i, id := range timerIDs {
		timers = append(timers, recordedTimer{id, watches[i], dues[i]})
	}
	return events, timers
}

var replayCases = []struct {
	name    string
	horizon int64
	stored  []membership
	steps   []Step
	events  []recordedEvent
	timers  []recordedTimer
}{
	{
		name:   "a new member enters",
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 200}},
		events: []recordedEvent{{"ann", "a", Put, 101, unguarded}},
		timers: []recordedTimer{{"ann", watchA, 200}},
	},
	{
		name:   "a renewal leaves the timer alone",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 300}},
	},
	{
		name:   "a put does not shorten a membership",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 150}},
	},
	{
		name:   "a put that has expired within the present bucket does nothing",
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 105, Expiry: 105}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "a timer that is due moves to the expiry",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 100}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 300}},
		timers: []recordedTimer{{"ann", watchA, 300}},
	},
	{
		name:   "a member who is not seeded yet gets a timer, and no event",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 150}},
		timers: []recordedTimer{{"ann", watchA, 200}},
	},
	{
		name:   "a membership lasts until its bucket ends",
		stored: []membership{{key: key{"ann", "a"}, expiry: 101, due: 101}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 109, Expiry: 200}},
	},
	{
		name:   "an expiry is dated at the end of its bucket",
		stored: []membership{{key: key{"ann", "a"}, expiry: 101, due: 101}},
		steps:  []Step{{Op: Put, ID: "ann", Segment: "a", Time: 125, Expiry: 200}},
		events: []recordedEvent{{"ann", "a", expire, 110, watchA}, {"ann", "a", Put, 125, unguarded}},
		timers: []recordedTimer{{"ann", watchA, 200}},
	},
	{
		name:   "a member is removed",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Remove, ID: "ann", Segment: "a", Time: 101}},
		events: []recordedEvent{{"ann", "a", Remove, 101, watchA}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "removing a stranger gives no event",
		steps:  []Step{{Op: Remove, ID: "ann", Segment: "a", Time: 101}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "a removal at the expiry comes too late",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Remove, ID: "ann", Segment: "a", Time: 200}},
		events: []recordedEvent{{"ann", "a", expire, 200, watchA}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "a segment is emptied",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Empty, ID: "ann", Segment: "a", Time: 101}},
		events: []recordedEvent{{"ann", "a", Empty, 101, watchA}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "a replacement drops one member and adds another",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps: []Step{
			{Op: Replace, ID: "ann", Segment: "a", Time: 101},
			{Op: Replace, ID: "bob", Segment: "a", Time: 101, Expiry: 300},
		},
		events: []recordedEvent{{"ann", "a", Replace, 101, watchA}, {"bob", "a", Put, 101, unguarded}},
		timers: []recordedTimer{{"ann", watchA, 0}, {"bob", watchA, 300}},
	},
	{
		name:   "a replacement shortens a membership",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps:  []Step{{Op: Replace, ID: "ann", Segment: "a", Time: 101, Expiry: 150}},
		timers: []recordedTimer{{"ann", watchA, 150}},
	},
	{
		name:   "a replacement brings a member whose bucket has not ended",
		steps:  []Step{{Op: Replace, ID: "ann", Segment: "a", Time: 105, Expiry: 103}},
		events: []recordedEvent{{"ann", "a", Put, 105, unguarded}},
		timers: []recordedTimer{{"ann", watchA, 103}},
	},
	{
		name:   "a replacement brings no member whose bucket has ended",
		steps:  []Step{{Op: Replace, ID: "ann", Segment: "a", Time: 105, Expiry: 100}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "only the first event of a membership has a guard",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps: []Step{
			{Op: Remove, ID: "ann", Segment: "a", Time: 101},
			{Op: Put, ID: "ann", Segment: "a", Time: 102, Expiry: 300},
			{Op: Remove, ID: "ann", Segment: "a", Time: 103},
		},
		events: []recordedEvent{
			{"ann", "a", Remove, 101, watchA},
			{"ann", "a", Put, 102, unguarded},
			{"ann", "a", Remove, 103, unguarded},
		},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:   "a timer falls due between two steps",
		stored: []membership{{key: key{"ann", "a"}, expiry: 200, due: 200}},
		steps: []Step{
			{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 300},
			{Op: Put, ID: "ann", Segment: "a", Time: 250, Expiry: 400},
		},
		timers: []recordedTimer{{"ann", watchA, 400}},
	},
	{
		name: "an erasure ends memberships, and reaches the segments whose events name the user",
		stored: []membership{
			{key: key{"ann", "a"}, expiry: 200, due: 200},
			{key: key{"ann", "b"}, named: true},
			{key: key{"bob", "a"}, expiry: 200, due: 200, named: true},
		},
		steps: []Step{{Op: Erase, ID: "ann", Time: 101}},
		events: []recordedEvent{
			{"ann", "a", Remove, 101, watchA},
			{"ann", "a", Erase, 101, unguarded},
			{"ann", "b", Erase, 101, unguarded},
		},
		timers: []recordedTimer{{"ann", watchA, 0}, {"ann", watchB, 0}},
	},
	{
		name:   "an erasure does not name a user whom no event names",
		stored: []membership{{key: key{"ann", "a"}}},
		steps:  []Step{{Op: Erase, ID: "ann", Time: 101}},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:  "an erasure reaches a membership of the same flush",
		steps: []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 200}, {Op: Erase, ID: "ann", Time: 102}},
		events: []recordedEvent{
			{"ann", "a", Put, 101, unguarded},
			{"ann", "a", Remove, 102, unguarded},
			{"ann", "a", Erase, 102, unguarded},
		},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:    "late steps happen at the horizon",
		horizon: 150,
		steps:   []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 200}, {Op: Erase, ID: "ann", Time: 102}},
		events: []recordedEvent{
			{"ann", "a", Put, 150, unguarded},
			{"ann", "a", Remove, 150, unguarded},
			{"ann", "a", Erase, 150, unguarded},
		},
		timers: []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:    "a late put has expired at the horizon",
		horizon: 150,
		steps:   []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 140}},
		timers:  []recordedTimer{{"ann", watchA, 0}},
	},
	{
		name:    "a held step ignores the horizon",
		horizon: 150,
		steps:   []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 140, Held: true}},
		events:  []recordedEvent{{"ann", "a", Put, 101, unguarded}},
		timers:  []recordedTimer{{"ann", watchA, 140}},
	},
}

func TestReplayGivesEventsAndTimers(t *testing.T) {
	for _, c := range replayCases {
		t.Run(c.name, func(t *testing.T) {
			events, timers := recordRows(replayOf(c.horizon, c.stored, c.steps), c.steps...)
			if !slices.Equal(events, c.events) {
				t.Errorf("events:\n got %+v\nwant %+v", events, c.events)
			}
			if !slices.Equal(timers, c.timers) {
				t.Errorf("timers:\n got %+v\nwant %+v", timers, c.timers)
			}
		})
	}
}

func TestReplayGivesTheSameEventsWithAFlushForEachStep(t *testing.T) {
	sameButForGuard := func(a, b recordedEvent) bool {
		a.guard = b.guard
		return a == b
	}
	for _, c := range replayCases {
		r := replayOf(c.horizon, c.stored, c.steps)
		var got []recordedEvent
		for _, s := range c.steps {
			events, _ := recordRows(r, s)
			got = append(got, events...)
		}
		if !slices.EqualFunc(got, c.events, sameButForGuard) {
			t.Errorf("%s:\n got %+v\nwant %+v", c.name, got, c.events)
		}
	}
}

// A timer that one flush has set may go off before the next.
func TestReplayGuardsEachFlush(t *testing.T) {
	steps := []Step{{Op: Put, ID: "ann", Segment: "a", Time: 101, Expiry: 200}, {Op: Remove, ID: "ann", Segment: "a", Time: 250}}
	r := replayOf(0, nil, steps)
	recordRows(r, steps[0])
	events, timers := recordRows(r, steps[1])
	if want := []recordedEvent{{"ann", "a", expire, 200, watchA}}; !slices.Equal(events, want) {
		t.Errorf("events: got %+v, want %+v", events, want)
	}
	if want := []recordedTimer{{"ann", watchA, 0}}; !slices.Equal(timers, want) {
		t.Errorf("timers: got %+v, want %+v", timers, want)
	}
}

// The database refuses a flush if the horizon has passed its earliest time.
func TestReplayStatesItsEarliestTime(t *testing.T) {
	const now int64 = 500
	for _, c := range []struct {
		name    string
		horizon int64
		held    bool
		want    int64
	}{
		{"after the horizon", 50, false, 101},
		{"before the horizon", 150, false, 150},
		{"held", 150, true, math.MaxInt64},
	} {
		steps := []Step{
			{Op: Remove, ID: "ann", Segment: "a", Time: 101, Held: c.held},
			{Op: Remove, ID: "bob", Segment: "a", Time: 201, Held: c.held},
		}
		arguments := replayOf(c.horizon, nil, steps).Record(steps, now).arguments
		if arguments[0] != now || arguments[1] != c.want {
			t.Errorf("%s: now and earliest are %v, want %d and %d", c.name, arguments[:2], now, c.want)
		}
	}
}

func TestAppendKeepsTheStepsThatConcernTheFeed(t *testing.T) {
	for _, c := range []struct {
		name    string
		watches Watches
		step    Step
		kept    bool
	}{
		{"a watched segment", twoWatches, Step{Op: Put, Segment: "a"}, true},
		{"another segment", twoWatches, Step{Op: Put, Segment: "c"}, false},
		{"an erasure", twoWatches, Step{Op: Erase}, true},
		{"an erasure after the last watch", Watches{Revision: 4}, Step{Op: Erase}, true},
		{"an erasure before the first watch", Watches{}, Step{Op: Erase}, false},
	} {
		earlier := Step{Op: Remove, Segment: "b"}
		want := []Step{earlier}
		if c.kept {
			want = append(want, c.step)
		}
		if got := c.watches.Append([]Step{earlier}, c.step); !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, want)
		}
	}
}
