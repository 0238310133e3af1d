package clock

import (
	"cmp"
	"slices"
	"time"
)

// Reading is this node's wall clock and its monotonic one at one moment.
type Reading struct {
	wall      time.Duration // since 1970
	monotonic time.Duration // since the process began, without the time that the system was suspended
	suspended time.Duration // that time, since the system began
	slewed    time.Duration // by how much Go's monotonic clock is ahead of this one
}

// Read returns the present readings of this node's wall clock and monotonic clock.
func (c *Clock) Read() Reading {
	now, raw := readTogether()
	r := Reading{wall: time.Duration(now.UnixNano()), monotonic: now.Sub(c.began), suspended: suspended()}
	if raw != 0 {
		r.slewed = r.monotonic - (raw - c.beganRaw)
		r.monotonic -= r.slewed
	}
	return r
}

// readTogether reads again if the process was interrupted between the clocks.
func readTogether() (now time.Time, raw time.Duration) {
	for {
		raw, now = unslewed(), time.Now()
		if unslewed()-raw < time.Millisecond {
			return now, raw
		}
	}
}

// Report is a node's wall clock and its view of the cluster's time, as sent to other nodes, in Unix nanoseconds.
type Report struct {
	Clock int64 `json:"clock"`          // its wall clock
	Time  int64 `json:"time,omitempty"` // the cluster's time, if it is certain of that
}

// Report returns what to tell another node now.
func (c *Clock) Report() Report {
	now := c.Read()
	r := Report{Clock: int64(now.wall)}
	if c.IsCertain() {
		r.Time = c.zero.Load() + int64(now.monotonic)
	}
	return r
}

// otherClock is what another node told, against our monotonic clock: what its clocks showed when ours was 0. So it stays
// comparable when an operator sets this node's clock.
type otherClock struct {
	wall   time.Duration
	time   time.Duration // 0: it was not certain
	margin time.Duration // the answer was under way, so both may be wrong by so much
	heard  time.Duration // when, by our monotonic clock
}

// TimeAt returns a lower bound of the cluster's time, as another node keeps it, at the local instant at. The bound holds
// even if the two nodes disagree about the time. ok is false if that node has not reported its time.
func (c *Clock) TimeAt(node string, at time.Time) (theirs time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.mu.others[node]
	return time.Unix(0, int64(o.time-o.margin+at.Sub(c.began)-time.Duration(c.slewed.Load()))), o.time != 0
}

// Heard records another node's clock report. sent and received are this node's clocks when it sent the request and when it
// received the answer.
func (c *Clock) Heard(node string, r Report, sent, received Reading) {
	middle := (sent.monotonic + received.monotonic) / 2
	o := otherClock{wall: time.Duration(r.Clock) - middle, margin: received.monotonic - middle, heard: received.monotonic}
	if r.Time != 0 {
		o.time = time.Duration(r.Time) - middle
	}
	c.mu.Lock()
	if old := c.mu.others[node]; old.time != 0 && o.time-o.margin-old.time-old.margin > AbsentAfter {
		c.Presence.beginAt(time.Since(c.Presence.began) + drainFor) // this machine was paused with all its clocks
	}
	c.mu.others[node] = o
	c.mu.Unlock()
}

// survey is what the clocks of the cluster's nodes show at one moment. All times are those when the
// monotonic clock was 0.
type survey struct {
	now       Reading
	nodes     int          // heard or not
	clocks    []shownClock // of the nodes heard lately and of this one, the latest first
	tolerance time.Duration
}

type shownClock struct {
	node string
	wall time.Duration
	time time.Duration // the cluster's, which it keeps; 0: it is not certain, or this node
}

// survey looks at the nodes' clocks. Another clock equals this node's, unless it differs by more than
// its margin. The caller holds mu.
func (c *Clock) survey(now Reading, nodes []string, bucketSeconds int64) survey {
	s := survey{now: now, nodes: len(nodes), tolerance: max(c.skewMax, time.Duration(bucketSeconds)*time.Second)}
	own := now.wall - now.monotonic
	for _, id := range nodes {
		o, ok := c.mu.others[id]
		switch {
		case id == c.self:
			s.clocks = append(s.clocks, shownClock{node: id, wall: own})
		case ok && now.monotonic-o.heard < c.freshFor:
			shown := shownClock{node: id, wall: min(max(own, o.wall-o.margin), o.wall+o.margin)}
			if o.time != 0 {
				shown.time = min(max(own, o.time-o.margin), o.time+o.margin)
			}
			s.clocks = append(s.clocks, shown)
		}
	}
	slices.SortFunc(s.clocks, func(a, b shownClock) int { return cmp.Compare(b.wall, a.wall) })
	return s
}

func (s survey) near(a, b time.Duration) bool { return (a - b).Abs() <= s.tolerance }

// most is the size of a majority.
func (s survey) most() int { return s.nodes/2 + 1 }

// common returns the latest time that a majority of the clocks has reached, if one was heard.
func (s survey) common() (zero time.Duration, ok bool) {
	if len(s.clocks) < s.most() {
		return 0, false
	}
	return s.clocks[s.most()-1].wall, true
}

// showing counts the clocks that are near a time.
func (s survey) showing(zero time.Duration) (n int) {
	for _, c := range s.clocks {
		if s.near(c.wall, zero) {
			n++
		}
	}
	return n
}

// keeping counts the other nodes whose cluster's time is near a time.
func (s survey) keeping(zero time.Duration) (n int) {
	for _, c := range s.clocks {
		if c.time != 0 && s.near(c.time, zero) {
			n++
		}
	}
	return n
}

// earliestTold returns the earliest of the cluster's times that others are certain of.
func (s survey) earliestTold() (zero time.Duration, ok bool) {
	for _, c := range s.clocks {
		if c.time != 0 && (!ok || c.time < zero) {
			zero, ok = c.time, true
		}
	}
	return zero, ok
}

// earliestSince returns the earliest clock that is not before a time, or that time.
func (s survey) earliestSince(zero time.Duration) time.Duration {
	for _, c := range slices.Backward(s.clocks) {
		if c.wall >= zero {
			return c.wall
		}
	}
	return zero
}
