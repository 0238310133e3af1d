package fsm_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

// A table is a plain map as it was some entries ago. Without what is written since, it has the machine's counts.
func TestSettledCountsEqualThoseOfALaggingTable(t *testing.T) {
	type row struct{ id, segment string }
	const at = noon + day
	random, s := rand.New(rand.NewPCG(1, 2)), &shard{t: t, replica: newReplica(shardConfig)}
	s.propose(shardSettings)
	table, tables := map[row]int64{}, map[uint64]map[row]int64{}
	for round := range 1000 {
		r := row{fmt.Sprint("u", random.IntN(40)), fmt.Sprint("s", random.IntN(4))}
		switch n, expiry := random.IntN(100), int64(at+(random.IntN(10)-3)*3600); {
		case n < 80:
			s.write(noon, put(r.id, r.segment, expiry))
			table[r] = max(table[r], expiry)
		case n < 90:
			s.write(noon, remove(r.id, r.segment))
			delete(table, r)
		case n < 98:
			s.write(noon, fsm.Record{Op: fsm.OpErase, ID: []byte(r.id)})
			maps.DeleteFunc(table, func(other row, _ int64) bool { return other.id == r.id })
		default:
			s.write(noon, fsm.Record{Op: fsm.OpEmpty, Segment: []byte(r.segment)})
			maps.DeleteFunc(table, func(other row, _ int64) bool { return other.segment == r.segment })
		}
		tables[s.index] = maps.Clone(table)

		cursor := s.index - uint64(random.IntN(min(round+1, 20)))
		got, ok := s.Settled(cursor, at)
		if !ok || len(got.Written) > int(s.index-cursor) {
			t.Fatalf("from %d to %d: %+v, %v", cursor, s.index, got, ok)
		}
		for r, expiry := range tables[cursor] {
			if expiry > at && !slices.Contains(got.Written[r.id], r.segment) && !slices.Contains(got.Written[r.id], "") {
				got.Counts[r.segment]--
			}
		}
		for title, difference := range got.Counts {
			if difference != 0 && !slices.Contains(got.Changed, title) {
				t.Fatalf("from %d to %d: %s differs by %d", cursor, s.index, title, difference)
			}
		}
	}
}

func TestACopyThatBeginsAfterTheFirstWriteHasAGap(t *testing.T) {
	for _, written := range [][]fsm.Record{nil, {put("ann", "sports", noon+day)}} {
		s := &shard{t: t, replica: newReplica(shardConfig)}
		limits := shardSettings
		limits.OutboxBytesMax = 0
		s.propose(limits)
		s.write(noon, written...)
		limits.Revision, limits.OutboxBytesMax = 2, shardSettings.OutboxBytesMax
		s.Apply(&raft.Log{Index: s.index + 1, Term: 1, Data: fsm.AppendBeginCopy(nil, fsm.Settings(limits))})

		write, release := s.Freeze()
		var snapshot bytes.Buffer
		if err := write(&snapshot); err != nil {
			t.Fatal(err)
		}
		release()
		restored := newReplica(shardConfig)
		if err := restored.Restore(io.NopCloser(&snapshot)); err != nil {
			t.Fatal(err)
		}
		want := (s.index + 1) * uint64(len(written))
		if got := restored.Stats(); restored.OutboxDropped() != want || got.Settings != fsm.Settings(limits) || got.Digest != s.Stats().Digest {
			t.Errorf("after %d writes: dropped up to %d, want %d; %+v", len(written), restored.OutboxDropped(), want, got)
		}
	}
}
