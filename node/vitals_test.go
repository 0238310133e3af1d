package node

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"
	"weak"

	"headcount/fsm"
	"headcount/internal/metric"
	"headcount/raftgroup"
)

// The model lists what happened in each second. Shards appear, and replicas are closed and opened again.
func TestAWindowHasTheLastTenSeconds(t *testing.T) {
	type second struct {
		records [4]int64
		commits [4]uint64
	}
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var (
			window     writeWindow
			model      []second
			counted    = make([]shardWrites, 1)
			histograms [4]*metric.Durations
		)
		window.add(writeSample{time.Unix(0, 0), make([]shardWrites, 1)})
		for now := int64(1); now < 40; now++ {
			if len(counted) < 4 && rng.IntN(10) == 0 {
				counted = append(counted, shardWrites{})
			}
			var s second
			for i := range counted {
				switch rng.IntN(10) {
				case 0:
					counted[i].group, counted[i].commits = weak.Pointer[raftgroup.Group]{}, metric.Tally{}
				case 1, 2:
					counted[i].group, histograms[i] = weak.Make(new(raftgroup.Group)), new(metric.Durations)
				}
				s.records[i] = rng.Int64N(1000)
				counted[i].records += s.records[i]
				if counted[i].group != (weak.Pointer[raftgroup.Group]{}) {
					s.commits[i] = rng.Uint64N(20)
					for range s.commits[i] {
						histograms[i].Observe(time.Duration(rng.IntN(1e8)))
					}
					counted[i].commits = histograms[i].Tally()
				}
			}
			model = append(model, s)
			window.add(writeSample{time.Unix(now, 0), append([]shardWrites(nil), counted...)})

			recent := model[max(len(model)-10, 0):]
			if window.length() != time.Duration(len(recent))*time.Second {
				t.Fatalf("seed %d: the window is %v long after %d s", seed, window.length(), now)
			}
			for i, got := range window.shards() {
				records, commits := int64(0), uint64(0)
				for _, s := range recent {
					records, commits = records+s.records[i], commits+s.commits[i]
				}
				if got.records != records || got.commits.Count() != commits {
					t.Fatalf("seed %d, after %d s: shard %d has %+v, want %d records and %d commits", seed, now, i, got, records, commits)
				}
			}
		}
	}
}

func TestRatesAndLatenciesAreOfAllShards(t *testing.T) {
	var fast, slow metric.Durations
	for range 98 {
		fast.Observe(1500 * time.Microsecond)
	}
	slow.Observe(20 * time.Millisecond)
	slow.Observe(20 * time.Millisecond)
	rate, commit := summarize([]shardWrites{{records: 20, commits: fast.Tally()}, {records: 5, commits: slow.Tally()}}, 10*time.Second)
	if rate != 2.5 || commit.MedianMs != 1.51 || commit.P99Ms != 17.5 {
		t.Errorf("%g writes a second, %+v", rate, commit)
	}
	if rate, commit := summarize(make([]shardWrites, 2), time.Second); rate != 0 || commit != nil {
		t.Errorf("an idle node has %g writes a second, %+v", rate, commit)
	}
}

// One follower takes the writes, and the other is asked. Nothing copies the outbox.
func TestEveryNodeShowsTheVitalsOfAll(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.election = steady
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

func TestOldVitalsAreNotShown(t *testing.T) {
	var v vitals
	v.latest.Store(&reading{at: time.Now().Add(-vitalsFreshFor)})
	if v.current() != nil {
		t.Error("vitals are shown that nothing has renewed")
	}
}
