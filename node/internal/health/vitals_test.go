package health

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"
	"weak"

	"headcount/internal/metric"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
	"headcount/node/internal/write"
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

func TestOldVitalsAreNotShown(t *testing.T) {
	var v Monitor
	v.latest.Store(&reading{at: time.Now().Add(-vitalsFreshFor)})
	if v.Vitals() != nil {
		t.Error("vitals are shown that nothing has renewed")
	}
}

// A replica that has moved away must leave memory, although the window has samples of it.
func TestASampleKeepsNoReplica(t *testing.T) {
	s := &shards.Shard{Writes: write.NewBatcher(write.BatcherOptions{BytesMax: 1})}
	s.Replica.Store(&replica.Replica{Group: new(raftgroup.Group)})
	group := weak.Make(s.Replica.Load().Group)
	sample := sampleWrites(&shards.Core{Shards: []*shards.Shard{s}}, time.Now())
	s.Replica.Store(nil)
	if runtime.GC(); group.Value() != nil {
		t.Error("the group is still in memory")
	}
	runtime.KeepAlive(sample)
}
