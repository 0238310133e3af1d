package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

func TestWhichConditionsAreFindings(t *testing.T) {
	const gib = 1 << 30
	disk := func(free, size, snapshots float64) condition {
		return condition{disk: &peers.DiskUse{FreeBytes: int64(free * gib), SizeBytes: int64(size * gib)}, snapshotBytes: int64(snapshots * gib)}
	}
	memory := func(percent int64, full bool) condition {
		return condition{memory: peers.MemoryUse{MembershipsBytes: percent, BudgetBytes: 100}, memoryFull: full}
	}
	commits := func(slowPercent int) condition {
		var d metric.Durations
		for i := range 100 {
			if i < slowPercent {
				d.Observe(2 * time.Second)
			} else {
				d.Observe(200 * time.Millisecond)
			}
		}
		return condition{shards: []shardWrites{{}, {commits: d.Tally()}}}
	}
	queue := func(share float64) condition { return condition{shards: []shardWrites{{}, {queued: share}}} }

	for _, test := range []struct {
		name  string
		code  finding.Code
		steps []condition
		want  string // for each step, whether it has the finding
	}{
		{"a small disk", finding.DiskLow, []condition{disk(.16, 1, 0), disk(.14, 1, 0), disk(.18, 1, 0), disk(.2, 1, 0), disk(.16, 1, 0), disk(0, 1, 0)}, "-xx--x"},
		{"a large disk", finding.DiskLow, []condition{disk(5, 50, 0), disk(10, 1000, 0), disk(1.9, 1000, 0), disk(2.4, 1000, 0), disk(3, 1000, 0)}, "--xx-"},
		{"large snapshots", finding.DiskLow, []condition{disk(30, 1000, 10), disk(20, 1000, 10), disk(20, 100, 10)}, "-x-"},
		{"memory", finding.MemoryLow, []condition{memory(84, false), memory(86, false), memory(81, false), memory(79, false), memory(84, false)}, "-xx--"},
		{"full memory", finding.MemoryLow, []condition{memory(99, false), memory(101, true), memory(83, false)}, "x-x"},
		{"no limit", finding.MemoryLow, []condition{{memory: peers.MemoryUse{MembershipsBytes: 100 * gib}}}, "-"},
		{"commits", finding.WritesSlow, []condition{commits(45), commits(55), commits(30), commits(20), commits(45)}, "-xx--"},
		{"commits end", finding.WritesSlow, []condition{commits(100), queue(0)}, "x-"},
		{"a queue", finding.WritesSlow, []condition{queue(.75), queue(.85), queue(.55), queue(.45), queue(.75)}, "-xx--"},
	} {
		var raised alarms
		got := ""
		for _, step := range test.steps {
			switch found := raised.update("n1", step); {
			case len(found) == 0:
				got += "-"
			case len(found) == 1 && found[0].Code == test.code && found[0].Node == "n1" && (step.shards == nil || slices.Equal(found[0].Shards, []int{1})):
				got += "x"
			default:
				t.Errorf("%s: %#v", test.name, found)
			}
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

// awaitVitalFindings waits until the findings of vitals on every node are these, written as "code@node".
func (c *testCluster) awaitVitalFindings(want ...string) (found []Finding) {
	c.t.Helper()
	codes := []finding.Code{finding.MemoryFull, finding.MemoryLow, finding.WritesSlow}
	for id, n := range c.nodes {
		eventually(c.t, fmt.Sprint(id, " shows ", want), func() bool {
			found = slices.DeleteFunc(n.Status().Findings, func(f Finding) bool { return !slices.Contains(codes, f.Code) })
			return slices.EqualFunc(found, want, func(f Finding, name string) bool { return string(f.Code)+"@"+f.Node == name })
		}, func() any { return found })
	}
	return found
}

// Only n2 has a limit. Nothing is written after a segment is emptied.
func TestMemoryIsLowBeforeItIsFull(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	c.election = steady
	c.adjust = func(o *Options) {
		if o.Self.ID == "n2" {
			o.MemoryLimit = 32 << 20
		}
	}
	c.startAll()
	n, users := c.nodes["n2"], 0
	fillTo := func(percent int64) {
		for m := n.measureMemory(n.core.Load()); 100*m.MembershipsBytes <= percent*m.BudgetBytes; m = n.measureMemory(n.core.Load()) {
			records := make([]fsm.Record, 1000)
			for i := range records {
				records[i], users = put(fmt.Sprint("u", users), "large", nextWeek), users+1
			}
			if _, err := n.WriteAll(records, make([]fsm.Status, len(records))); err != nil {
				t.Log(err) // further users take their place
			}
			c.count("n2", "large")
		}
	}
	empty := func() {
		if _, _, err := n.Empty([]byte("large")); err != nil {
			t.Fatal(err)
		}
		c.awaitVitalFindings()
	}
	fillTo(86)
	c.awaitVitalFindings("memory-low@n2")
	empty()
	fillTo(86)
	c.awaitVitalFindings("memory-low@n2")
	fillTo(100)
	c.awaitVitalFindings("memory-full@n2")
	empty()
}

// The leader's commits wait for a slow network, and so does the queue of a follower that is given more than it can send.
func TestWritesAreSlowOverASlowNetwork(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	c.election = 3 * time.Second
	var delay atomic.Int64
	c.adjust = func(o *Options) {
		o.QueueBytesMax = 16 << 10
		o.Secure = func(_ context.Context, conn net.Conn, _ string) (net.Conn, error) { return delayed(conn, &delay), nil }
	}
	c.startAll()
	leader, follower := c.nodes["n1"].document.Applied().Holders(0)[0], c.nodes["n1"].document.Applied().Holders(0)[1]
	eventually(t, "the preferred leader leads", func() bool { return c.nodes[leader].Status().Shards[0].Leader == leader }, func() any { return leader })

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		wait.Every(ctx, 20*time.Millisecond, func() {
			for range 1 + 100*min(delay.Load(), 1) {
				c.nodes[follower].Submit(put(strings.Repeat("u", 120), "s", nextWeek), func(fsm.Status, ShardIndex, error) {})
			}
		})
	})

	delay.Store(int64(300 * time.Millisecond))
	for _, id := range []string{leader, follower} {
		found := c.nodes[id].vitals.findings
		eventually(t, id+" finds writes slow", func() bool {
			return slices.ContainsFunc(found(), func(f Finding) bool { return f.Code == finding.WritesSlow })
		}, func() any { return found() })
	}
	wait.Pause(ctx, finding.WritesSlow.Kind().After/2) // all of it would leave eventually no time to spare
	for _, f := range c.awaitVitalFindings("writes-slow@"+min(leader, follower), "writes-slow@"+max(leader, follower)) {
		if want := map[string]string{leader: "commits take", follower: "queue"}[f.Node]; !strings.Contains(f.Message, want) || !slices.Equal(f.Shards, []int{0}) {
			t.Errorf("%#v, want %q and shard 0", f, want)
		}
	}
	delay.Store(0)
	c.awaitVitalFindings()
}

// lateConn delivers what is written after a delay, in order, and without holding up the writer.
type lateConn struct {
	net.Conn
	delay *atomic.Int64
	last  chan struct{} // closed when the latest write is delivered
	mu    sync.Mutex
}

func delayed(conn net.Conn, delay *atomic.Int64) net.Conn {
	c := &lateConn{Conn: conn, delay: delay, last: make(chan struct{})}
	close(c.last)
	return c
}

func (c *lateConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	late, before, done := slices.Clone(b), c.last, make(chan struct{})
	c.last = done
	time.AfterFunc(time.Duration(c.delay.Load()), func() {
		defer close(done)
		<-before
		if _, err := c.Conn.Write(late); err != nil && !errors.Is(err, net.ErrClosed) {
			_ = c.Close() // the reader learns of it
		}
	})
	return len(b), nil
}
