//go:build unix

package fsm_test

import (
	"bytes"
	"flag"
	"io"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/testenv/population"
)

var populationScale = flag.Float64("scale", 1, "of the populations of BenchmarkPopulation")

// processorTime returns how much of it f takes, on all threads.
func processorTime(f func()) time.Duration {
	now := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			panic(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	began := now()
	f()
	return now() - began
}

// populated is a shard that is filled with a population.
type populated struct {
	*benchShard
	*population.Population
}

// writeAll applies so many memberships, and returns the nanoseconds of processor time for each.
func (s populated) writeAll(count int, member func(i int) population.Membership, from int64) float64 {
	const entriesAtOnce = 100
	var took time.Duration
	var entries [entriesAtOnce][]byte
	var records, id, title []byte
	for i := 0; i < count; {
		n := 0
		for ; n < entriesAtOnce && i < count; n++ {
			size := min(benchBatchRecords, count-i)
			for records = records[:0]; size > 0; size, i = size-1, i+1 {
				x := member(i)
				id, title = population.AppendID(id[:0], x.User), append(title[:0], s.Titles[x.Segment]...)
				records = fsm.AppendRecord(records, fsm.Record{Op: fsm.OpPut, ID: id, Segment: title, Expiry: from + x.Lifetime})
			}
			s.sequence++
			b := fsm.Batch{Origin: "node-1", Epoch: 1, Sequence: s.sequence, Count: (i-1)%benchBatchRecords + 1, Records: records}
			entries[n] = fsm.AppendBatch(fsm.AppendBatchHeader(entries[n][:0], noon), b)
		}
		took += processorTime(func() {
			for _, entry := range entries[:n] {
				s.applyNext(entry)
			}
		})
	}
	return float64(took) / float64(count)
}

// reportProcessor runs f as a benchmark of its own, and reports its processor time.
func reportProcessor(b *testing.B, name string, f func(b *testing.B)) {
	b.Run(name, func(b *testing.B) {
		took := processorTime(func() {
			for b.Loop() {
				f(b)
			}
		})
		b.ReportMetric(took.Seconds()*1e3/float64(b.N), "cpu-ms/op")
	})
}

// BenchmarkPopulation measures one replica at full size. It takes some minutes, and 5 GB of memory.
func BenchmarkPopulation(b *testing.B) {
	b.Run("pair", func(b *testing.B) {
		benchPopulation(b, population.Pair(*populationScale), "RU AND z12XTowIA2", "RU AND NOT z12XTowIA2")
	})
	b.Run("wide", func(b *testing.B) {
		benchPopulation(b, population.Wide(*populationScale), "s1 AND s2", `s1 AND s2 AND NOT SAMPLE(10%, "spring")`, "s2*", "s1300 OR s1301")
	})
}

func benchPopulation(b *testing.B, p *population.Population, expressions ...string) {
	s := populated{newBenchShard(b, 0), p}
	created := s.writeAll(p.Memberships, p.At, noon)
	used := s.UsedBytes()
	b.Run("write", func(b *testing.B) {
		b.ReportMetric(created, "ns/create")
		b.ReportMetric(s.writeAll(p.Memberships/20, p.At, noon+day), "ns/renewal")
		b.ReportMetric(float64(used)/float64(p.Memberships), "B/membership")
		b.ReportMetric(float64(s.MappedBytes())/float64(p.Memberships), "mapped-B/membership")
	})
	reportProcessor(b, "1000 lookups", func(*testing.B) {
		for range 1_000 {
			s.User(noon, population.AppendID(nil, rand.IntN(p.Users)))
		}
	})
	reportProcessor(b, "overlap", func(b *testing.B) {
		if _, err := s.Overlap(b.Context(), noon, p.Titles[:2]); err != nil {
			b.Fatal(err)
		}
	})
	s.benchAudiences(b, expressions)
	s.benchSnapshot(b)
	b.Run("split", s.benchSplit)
}

func (s populated) benchAudiences(b *testing.B, expressions []string) {
	for _, text := range expressions {
		e, err := audience.Parse(text)
		if err != nil {
			b.Fatal(err)
		}
		for _, what := range []string{"count ", "rank "} {
			reportProcessor(b, what+text, func(b *testing.B) {
				if _, err := s.Audience(b.Context(), audience.Query{Expr: e, Now: noon, Rank: what == "rank "}); err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}

func (s populated) benchSnapshot(b *testing.B) {
	reportProcessor(b, "snapshot", func(b *testing.B) { s.persist(b) })
	data := bytes.NewBuffer(make([]byte, 0, 16*s.Memberships))
	write, release := s.Freeze()
	defer release()
	if err := write(data); err != nil {
		b.Fatal(err)
	}
	reportProcessor(b, "restore", func(b *testing.B) {
		if err := fsm.New(shardConfig).Restore(io.NopCloser(bytes.NewReader(data.Bytes()))); err != nil {
			b.Fatal(err)
		}
		runtime.GC() // frees its memory
	})
}

// benchSplit measures the preparation, and then what the shard's writes wait for, but for the disk. A shard splits
// once, so it needs -benchtime 1x.
func (s populated) benchSplit(b *testing.B) {
	var p *fsm.Preparation
	var err error
	preparing := processorTime(func() {
		p = s.PrepareSplit(childNumber, io.Discard)
		err = p.Advance(b.Context())
	})
	if err != nil {
		b.Fatal(err)
	}
	s.OnSplit(func(_ uint32, build func() *fsm.Machine) { err = p.Finish(build()) })
	began := time.Now()
	if s.applyNext(fsm.AppendSplit(nil, childNumber)); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(time.Since(began).Seconds()*1e3, "ms/entry")
	b.ReportMetric(preparing.Seconds(), "cpu-s/preparation")
}
