// Package clock keeps the cluster's time, by which memberships expire on every node. What a tick drains, and
// the time that an entry carries, cannot be taken back, so no wrong clock may lead there.
//
// The time goes on with the machine's raw monotonic clock, which nobody can set or slew. The nodes' wall clocks
// only correct it. What they show is the latest time that a majority of them has reached:
//
//	near the cluster's time    the time moves towards it, by driftMax at most
//	elsewhere, or unheard      the time goes on as it was, until the clocks are believed
//
// Near is within a bucket's width. Clocks are believed once all nodes' have agreed for allAgreeFor;
// or a majority's for mostAgreeFor, while no clock supports the cluster's time; or once a majority of
// the nodes keep that time.
//
// A process starts without the time, and is then in one of three states:
//
//	timeUnknown   The node takes no writes and answers no reads.
//	timeDoubtful  By their clocks, all nodes were down for longer than downtimeMax, or no majority
//	              of them is back. The time is that of the earliest clock which is not before the
//	              log. Counts and new memberships follow it, but entries carry no time, and ticks wait.
//	timeCertain   Another node has told the time, the downtime was shorter, or the clocks are
//	              believed. It stays so until the process ends.
//
// Invariants: a certain time is never faster than the monotonic clock by more than driftMax, unless
// clocks are believed; and as long as a majority of the clocks are right, it is near them.
//
// Failures: clocks that are all wrong in the same way are believed after allAgreeFor, and those that
// are wrong by less than downtimeMax at once, if all nodes start with them.
package clock

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
)

// Clock keeps the cluster's time on one node. Its methods may be called from any goroutine.
type Clock struct {
	Presence *Presence

	self     string
	skewMax  time.Duration
	freshFor time.Duration // how long what another node has told counts
	logger   *slog.Logger
	began    time.Time     // when the monotonic clock was 0
	beganRaw time.Duration // [unslewed] then

	// slewed is [Reading.slewed] at the last Follow. Go's clock stands in for the raw one since then, because it is faster to read.
	slewed atomic.Int64

	zero  atomic.Int64 // the cluster's time when the monotonic clock was 0, in Unix nanoseconds
	state atomic.Int32 // a timeState

	mu struct {
		sync.Mutex
		others   map[string]otherClock
		followed time.Duration // when Follow was last called, by the monotonic clock
		slept    time.Duration // what the time has of the system's suspensions, see [suspended]
		agreed   agreement
		wrong    map[string]bool // nodes whose clocks are not near the cluster's time
	}
}

type timeState int32

const (
	timeUnknown timeState = iota
	timeDoubtful
	timeCertain
)

const (
	// driftMax is by how much the time may be faster or slower than the monotonic clock. The
	// oscillator of a working machine is off by less than half of it.
	driftMax = 1e-3
	// allAgreeFor is longer than an NTP client takes to set a clock that is wrong at boot: ntpd
	// watches it for five minutes first.
	allAgreeFor = 10 * time.Minute
	// mostAgreeFor leaves people a day to set wrong clocks right.
	mostAgreeFor = 24 * time.Hour
	// downtimeMax is longer than a planned restart of all nodes takes, and shorter than what a
	// wrong time zone makes of a clock.
	downtimeMax = 25 * time.Minute
	// StampEvery is how old the time in a log gets while nobody writes. It adds to the downtime.
	StampEvery = 10 * time.Minute
	// clocksAwaitedFor is how long a node that starts waits for a majority of the clocks, before it goes on in doubt.
	clocksAwaitedFor = 5 * time.Second
	// FollowEvery is how often Follow is to be called, and so how soon a node notices that its clock was set.
	FollowEvery = 100 * time.Millisecond
)

// agreement is the time that a majority of the clocks show, and since when they and all of them do,
// by the monotonic clock. Once the time is certain, most is reset while any clock supports it.
type agreement struct{ zero, most, all time.Duration }

// New returns the Clock of a process that has just started. Two nodes' clocks that differ by at most skewMax always count
// as agreeing.
func New(self string, skewMax, freshFor time.Duration, logger *slog.Logger) *Clock {
	c := &Clock{Presence: newPresence(), self: self, skewMax: skewMax, freshFor: freshFor, logger: logger}
	c.began, c.beganRaw = readTogether()
	c.zero.Store(c.began.UnixNano())
	c.mu.others = make(map[string]otherClock)
	c.mu.wrong = make(map[string]bool)
	c.mu.slept = suspended()
	return c
}

// Time returns the cluster's time.
func (c *Clock) Time() time.Time { return time.Unix(0, c.at(time.Since(c.began))) }

// Now returns the cluster's time in Unix seconds.
func (c *Clock) Now() int64 { return c.at(time.Since(c.began)) / int64(time.Second) }

// at returns the cluster's time in Unix nanoseconds when Go's monotonic clock has gone on for so long.
func (c *Clock) at(passed time.Duration) int64 {
	return c.zero.Load() + int64(passed) - c.slewed.Load()
}

// Certain returns the cluster's time in Unix seconds, and whether that time is certain enough to decide what cannot be
// undone.
func (c *Clock) Certain() (now int64, ok bool) { return c.Now(), c.IsCertain() }

// IsKnown reports whether the node has learned the cluster's time, and no longer goes by this machine's clock alone.
func (c *Clock) IsKnown() bool { return timeState(c.state.Load()) != timeUnknown }

// IsCertain reports whether the cluster's time is certain enough for decisions that cannot be undone.
func (c *Clock) IsCertain() bool { return timeState(c.state.Load()) == timeCertain }

// FirstTime returns the time with which a new cluster begins, in Unix seconds: that of its founders'
// clocks, if a majority of them agree.
func (c *Clock) FirstTime(founders []string, bucketSeconds int64) (now int64, agreed bool) {
	at := c.Read()
	c.mu.Lock()
	defer c.mu.Unlock()
	clocks := c.survey(at, founders, bucketSeconds)
	zero, heard := clocks.common()
	return int64((zero + at.monotonic) / time.Second), heard && clocks.showing(zero) >= clocks.most()
}

// Follow corrects the cluster's time from the nodes' clocks. logTime is the latest time recorded in the Raft log, as a
// duration since 1970, or 0 while this node does not have the whole log.
func (c *Clock) Follow(now Reading, s *cluster.State, logTime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	clocks := c.survey(now, s.NodeIDs(), s.Birth.BucketSeconds)
	passed := now.monotonic - c.mu.followed
	c.mu.followed = now.monotonic
	zero, state := time.Duration(c.zero.Load()), timeState(c.state.Load())
	if slept := now.suspended - c.mu.slept; slept >= time.Second { // less is that two clocks are not read at once
		zero, c.mu.slept = zero+slept, now.suspended
	}
	believed := c.believes(clocks, zero, state)
	shown, heard := clocks.common()
	told, isTold := clocks.earliestTold()
	switch {
	case state != timeCertain && isTold:
		zero, state = told, timeCertain
	case believed:
		c.logger.Warn("the nodes' clocks have agreed with each other for long enough, so the cluster's time is set to theirs", "ahead", (shown - zero).Round(time.Second))
		zero, state = shown, timeCertain
	case state == timeCertain:
		if heard && clocks.near(shown, zero) {
			step := time.Duration(driftMax * float64(passed))
			zero += min(max(shown-zero, -step), step)
		}
	case heard && logTime != 0:
		zero, state = c.begin(clocks, shown, logTime-now.monotonic)
	case logTime != 0 && now.monotonic > clocksAwaitedFor:
		zero, state = clocks.earliestSince(logTime-now.monotonic), timeDoubtful
	}
	c.slewed.Store(int64(now.slewed))
	c.zero.Store(int64(zero))
	c.state.Store(int32(state))
	if state != timeUnknown {
		c.logWrong(clocks, zero)
	}
}

// begin returns the time with which a cluster goes on whose nodes were all down: what the clocks
// show, unless that is far from the end of the log.
func (c *Clock) begin(clocks survey, shown, logEnd time.Duration) (zero time.Duration, state timeState) {
	if ahead := shown - logEnd; ahead.Abs() > downtimeMax {
		if !c.IsKnown() {
			c.logger.Warn("the time is in doubt: "+inDoubt, "clocksAheadOfLog", ahead.Round(time.Second))
		}
		return clocks.earliestSince(logEnd), timeDoubtful
	}
	return shown, timeCertain
}

// believes reports whether what the clocks show is to be the cluster's time although it is far from
// zero. It must be asked whenever the clocks are looked at.
func (c *Clock) believes(clocks survey, zero time.Duration, state timeState) bool {
	now, a := clocks.now.monotonic, &c.mu.agreed
	shown, heard := clocks.common()
	agree := clocks.showing(shown)
	if !heard || agree < clocks.most() {
		*a = agreement{}
		return false
	}
	if a.most == 0 || !clocks.near(shown, a.zero) {
		*a = agreement{shown, now, now}
	}
	if agree < clocks.nodes {
		a.all = now
	}
	if state == timeCertain && clocks.showing(zero) > 0 {
		a.most = now
	}
	if state == timeCertain && clocks.near(shown, zero) {
		return false
	}
	return now-a.all >= allAgreeFor || now-a.most >= mostAgreeFor || clocks.keeping(shown) >= clocks.most()
}
