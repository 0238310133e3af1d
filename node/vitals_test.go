package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/internal/wait"
)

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
	c.adjust = func(o *Options) {
		if o.Self.ID == "n2" {
			o.MemoryLimit = 32 << 20
		}
	}
	c.startAll()
	n, users := c.nodes["n2"], 0
	fillTo := func(percent int64) {
		for m := n.capacity.Use(n.shards.Core()); 100*m.MembershipsBytes <= percent*m.BudgetBytes; m = n.capacity.Use(n.shards.Core()) {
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
		mustEmpty(t, n, "large")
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
		found := c.nodes[id].health.OwnFindings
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

// One follower takes the writes, and the other is asked. Nothing copies the outbox.
func TestEveryNodeShowsTheVitalsOfAll(t *testing.T) {
	testenv.Slow(t)
	c := newTestCluster(t, 3, 1)
	c.adjust = func(o *Options) { o.MemoryLimit = 4 << 30 }
	c.startAll()
	holders := c.nodes["n1"].document.Applied().Holders(0)
	leader, writer, asked := holders[0], holders[1], holders[2]
	vitalsOf := func(id string) *Vitals {
		for _, n := range c.nodes[asked].Status().Nodes {
			if n.ID == id {
				return n.Vitals
			}
		}
		return nil
	}

	users := 0
	var l, w, a *Vitals
	eventually(t, "the writes show", func() bool {
		if status, _, _ := c.nodes[writer].Write(put(fmt.Sprint("u", users), "s", nextWeek)); status == fsm.Created {
			users++
		}
		l, w, a = vitalsOf(leader), vitalsOf(writer), vitalsOf(asked)
		return l != nil && w != nil && a != nil && w.WritesPerSecond > 0 && w.Memory.MembershipsBytes > 0 &&
			l.Commit != nil && l.Postgres != nil && l.Postgres.Seconds > 1 && w.Postgres == nil
	}, func() any { return []any{l, w, a} })
	if l.WritesPerSecond != 0 || a.WritesPerSecond != 0 || l.Commit.MedianMs <= 0 || l.Commit.P99Ms < l.Commit.MedianMs || l.Postgres.Rows == 0 {
		t.Errorf("the leader has %+v, %+v and %+v, the idle follower %+v", l, l.Commit, l.Postgres, a)
	}
	if m := w.Memory; m.BudgetBytes != 2<<30 || m.LimitBytes != 4<<30 || runtime.GOOS == "linux" && m.ProcessBytes < 1<<20 {
		t.Errorf("memory: %+v", m)
	}
	if d := w.Disk; d == nil || d.FreeBytes <= 0 || d.FreeBytes >= d.SizeBytes {
		t.Errorf("disk: %+v", d)
	}

	c.stop(writer)
	eventually(t, "a dead node has no vitals", func() bool { return vitalsOf(writer) == nil }, func() any { return vitalsOf(writer) })
}
