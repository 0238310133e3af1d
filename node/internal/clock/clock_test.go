package clock

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/internal/testenv"
)

const (
	testBucket = time.Minute
	// exchangeEvery is longer than in a running node, to simulate days.
	exchangeEvery = 2 * time.Second
)

// clockNode is a simulated node: a process with its monotonic clock, and a wall clock.
type clockNode struct {
	id    string
	clock *Clock        // nil: it is down
	began time.Duration // true time at which its process began
	speed float64       // of both its clocks, near 1
	off   time.Duration // by which its wall clock is wrong

	slewed time.Duration // by so much an NTP client has moved the wall clock and Go's monotonic one, since the process began
}

// clockWorld is a simulated cluster. All its times are since 1970.
type clockWorld struct {
	t     *testing.T
	r     *rand.Rand
	now   time.Duration // true time
	log   time.Duration // the latest time in the log
	nodes []*clockNode
	state *cluster.State
}

func newClockWorld(t *testing.T, nodes int, seed uint64) *clockWorld {
	w := &clockWorld{
		t: t, r: rand.New(rand.NewPCG(seed, 0)), now: 1_800_000_000 * time.Second,
		state: &cluster.State{Birth: &cluster.Birth{BucketSeconds: int64(testBucket / time.Second)}, Nodes: map[string]cluster.Node{}},
	}
	w.log = w.now
	for i := range nodes {
		n := &clockNode{id: fmt.Sprintf("n%d", i+1), speed: 1 + (w.r.Float64()-0.5)*1e-4}
		w.nodes = append(w.nodes, n)
		w.state.Nodes[n.id] = cluster.Node{ID: n.id}
		w.start(n)
	}
	return w
}

func (w *clockWorld) start(n *clockNode) {
	n.clock, n.began, n.slewed = New(n.id, time.Second, 3*time.Second, slog.New(slog.DiscardHandler)), w.now, 0
}

func (w *clockWorld) stopAll() {
	for _, n := range w.nodes {
		n.clock = nil
	}
}

func (w *clockWorld) startAll() {
	for _, n := range w.nodes {
		w.start(n)
	}
}

// reading is what both clocks of a node show at a true time.
func (n *clockNode) reading(at time.Duration) Reading {
	return Reading{wall: at + n.off, monotonic: time.Duration(float64(at-n.began) * n.speed), slewed: n.slewed}
}

// time is the cluster's time as a node keeps it.
func (n *clockNode) time(at time.Duration) time.Duration {
	return time.Duration(n.clock.at(n.reading(at).monotonic + n.slewed))
}

// run lets the nodes exchange their clocks and follow them for a while. What is certain enters the log.
func (w *clockWorld) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += exchangeEvery {
		for _, n := range w.nodes {
			for _, other := range w.nodes {
				if n != other && n.clock != nil && other.clock != nil {
					w.exchange(n, other)
				}
			}
		}
		for _, n := range w.nodes {
			if n.clock == nil {
				continue
			}
			n.clock.Follow(n.reading(w.now), w.state, w.log)
			if n.clock.IsCertain() {
				w.log = max(w.log, n.time(w.now).Truncate(time.Second))
			}
		}
	}
}

// exchange has a node ask another one. The answer took up to 100 ms, until now.
func (w *clockWorld) exchange(n, other *clockNode) {
	took := time.Duration(w.r.IntN(int(100 * time.Millisecond)))
	at := w.now - time.Duration(w.r.Float64()*float64(took))
	r := Report{Clock: int64(other.reading(at).wall)}
	if other.clock.IsCertain() {
		r.Time = int64(other.time(at))
	}
	n.clock.Heard(other.id, r, n.reading(w.now-took), n.reading(w.now))
}

// wantTime wants every running node to be in a state, with a time that is off the true one by so
// much, give or take a second.
func (w *clockWorld) wantTime(what string, state timeState, off time.Duration) {
	w.t.Helper()
	for _, n := range w.nodes {
		if n.clock == nil {
			continue
		}
		if got := n.time(w.now) - w.now; (got-off).Abs() > time.Second || timeState(n.clock.state.Load()) != state {
			w.t.Errorf("%s: %s is in state %d and off by %v, want %d and %v", what, n.id, n.clock.state.Load(), got, state, off)
		}
	}
}

const year = 365 * 24 * time.Hour

func TestJumpsOfMostClocksMoveNothing(t *testing.T) {
	testenv.Sequential(t)
	for _, jump := range []time.Duration{year, -year, 2 * time.Minute} {
		w := newClockWorld(t, 3, 1)
		w.run(time.Minute)
		w.nodes[0].off, w.nodes[1].off = jump, jump
		w.run(time.Minute)
		w.wantTime("after the jump", timeCertain, 0)
		w.start(w.nodes[0])
		w.run(2 * exchangeEvery)
		w.start(w.nodes[2])
		w.run(time.Hour)
		w.wantTime("after restarts and an hour", timeCertain, 0)
		w.run(30 * time.Hour)
		if got := w.nodes[2].time(w.now) - w.now; got.Abs() > 10*time.Second { // quartz
			t.Errorf("after 30 hours, while one clock is right, the time is off by %v", got)
		}
		w.nodes[0].off, w.nodes[1].off = 0, 0
		w.run(4 * time.Hour)
		w.wantTime("when all are right again", timeCertain, 0)
	}
}

func TestClocksAreBelievedWhenTheyAgreeForLong(t *testing.T) {
	const hour = time.Hour
	t.Run("all", func(t *testing.T) {
		w := newClockWorld(t, 3, 2)
		w.run(time.Minute)
		for _, n := range w.nodes {
			n.off = hour
		}
		w.run(allAgreeFor - 2*exchangeEvery)
		w.wantTime("early", timeCertain, 0)
		w.start(w.nodes[1])
		w.run(6 * exchangeEvery)
		w.wantTime("the others are followed by the one that has restarted", timeCertain, hour)
	})
	t.Run("two, and the third is down", func(t *testing.T) {
		w := newClockWorld(t, 3, 3)
		w.run(time.Minute)
		w.nodes[0].off, w.nodes[1].off = hour, hour
		w.run(mostAgreeFor) // the third supports the time until then
		w.nodes[2].clock = nil
		w.run(mostAgreeFor - time.Minute)
		if off := w.nodes[0].time(w.now) - w.now; off > time.Minute {
			t.Errorf("after less than a day, the time is off by %v", off)
		}
		w.run(2 * time.Minute)
		w.wantTime("after a day", timeCertain, hour)
	})
	t.Run("the only node", func(t *testing.T) {
		w := newClockWorld(t, 1, 4)
		w.run(time.Minute)
		w.nodes[0].off = hour
		w.run(allAgreeFor - 2*exchangeEvery)
		w.wantTime("early", timeCertain, 0)
		w.run(4 * exchangeEvery)
		w.wantTime("late", timeCertain, hour)
	})
}

func TestTimeAfterAllNodesWereDown(t *testing.T) {
	for _, c := range []struct {
		what      string
		down      time.Duration
		off       [3]time.Duration // of the clocks, when the nodes start
		state     timeState
		want      time.Duration // by which the time is off
		afterTen  timeState     // minutes
		wantLater time.Duration
	}{
		{"a short downtime", 10 * time.Minute, [3]time.Duration{}, timeCertain, 0, timeCertain, 0},
		{"a weekend", 60 * time.Hour, [3]time.Duration{}, timeDoubtful, 0, timeCertain, 0},
		{"one clock ahead", time.Minute, [3]time.Duration{year, 0, 0}, timeCertain, 0, timeCertain, 0},
		{"one clock behind", time.Minute, [3]time.Duration{0, -year, 0}, timeCertain, 0, timeCertain, 0},
		{"two clocks ahead", time.Minute, [3]time.Duration{year, 0, year}, timeDoubtful, 0, timeDoubtful, 0},
		{"a weekend, and one clock behind the log", 60 * time.Hour, [3]time.Duration{0, 0, -year}, timeDoubtful, 0, timeDoubtful, 0},
	} {
		w := newClockWorld(t, 3, 5)
		w.run(time.Minute)
		w.stopAll()
		w.now += c.down
		for i, off := range c.off {
			w.nodes[i].off = off
		}
		w.startAll()
		w.run(4 * exchangeEvery)
		w.wantTime(c.what, c.state, c.want)
		w.run(allAgreeFor)
		w.wantTime(c.what+", later", c.afterTen, c.wantLater)
		if ahead := w.log - w.now; ahead > time.Second {
			t.Errorf("%s: the log is ahead by %v", c.what, ahead)
		}
	}
}

// Whatever a minority of clocks does, and whoever restarts, the time stays right; and it never runs
// faster than true time, whatever most clocks do, as long as one of them is right.
func TestTimeOfRandomClocks(t *testing.T) {
	testenv.Sequential(t)
	for seed := range uint64(60) {
		w := newClockWorld(t, 1+2*int(seed%3), 100+seed) // 1, 3 or 5 nodes
		w.run(2 * exchangeEvery)
		wrongMax := len(w.nodes) / 2
		if seed%2 == 1 {
			wrongMax = len(w.nodes) - 1
		}
		var steps []string
		for range 40 {
			for i, n := range w.nodes {
				n.off = time.Duration(w.r.IntN(40)-20) * time.Millisecond
				if i < wrongMax && w.r.IntN(2) == 0 {
					n.off = time.Duration(w.r.Int64N(int64(2*year))) - year
				}
			}
			w.r.Shuffle(len(w.nodes), func(i, j int) { w.nodes[i], w.nodes[j] = w.nodes[j], w.nodes[i] })
			if n := w.nodes[0]; len(w.nodes) > 1 && w.r.IntN(3) == 0 {
				w.start(n)
				steps = append(steps, n.id+" restarts")
			}
			run := time.Duration(w.r.IntN(int(3 * time.Minute)))
			w.run(run)
			steps = append(steps, fmt.Sprintf("%v pass", run))
			for _, n := range w.nodes {
				if off := n.time(w.now) - w.now; off.Abs() > 2*time.Second || !n.clock.IsCertain() {
					t.Fatalf("seed %d: %s is off by %v after %s", seed, n.id, off, strings.Join(steps, ", "))
				}
			}
		}
		if ahead := w.log - w.now; ahead > 2*time.Second {
			t.Errorf("seed %d: the log is ahead by %v", seed, ahead)
		}
	}
}

// The monotonic clock stands still while a machine is suspended, and the time goes on all the same.
func TestTheTimeGoesOnWhileTheSystemIsSuspended(t *testing.T) {
	w := newClockWorld(t, 1, 7)
	c := w.nodes[0].clock
	at := c.Read()
	c.Follow(at, w.state, at.wall)
	before := c.Time()
	at.suspended += time.Hour
	at.wall += time.Hour
	c.Follow(at, w.state, at.wall)
	if ahead := c.Time().Sub(before); !c.IsCertain() || ahead < time.Hour-time.Second || ahead > time.Hour+time.Minute {
		t.Errorf("after an hour of sleep the time has moved by %v", ahead)
	}
}
