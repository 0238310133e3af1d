package fsm_test

import (
	"slices"
	"testing"

	"headcount/fsm"
)

type tickNote struct {
	at   int64
	text string
}

func (e tickNote) encode() []byte { return fsm.AppendNote(nil, e.at, []byte(e.text)) }

func TestNotesLiveAsLongAsTheirTicks(t *testing.T) {
	want := func(s *shard, notes ...string) {
		t.Helper()
		var got []string
		for _, p := range s.History() {
			got = append(got, string(p.Note))
		}
		if !slices.Equal(got, notes) {
			t.Fatalf("notes %q, want %q", got, notes)
		}
	}
	s, born := newShard(t), shardConfig.Born
	s.propose(settings{Revision: 2, SegmentsMax: 10, HistoryPoints: 2})
	s.tick(born+100, born+100)
	s.tick(born+200, born+200)
	before := s.Stats().Digest
	for _, n := range []tickNote{{born + 100, "first"}, {born + 100, "again"}, {born + 150, "of no tick"}} {
		s.propose(n)
	}
	if want(s, "first", ""); s.Stats().Digest == before {
		t.Error("the digest leaves out the note")
	}
	s.propose(tickNote{born + 200, "second"})
	want(s.split(shardConfig.Shard+1), "", "")
	s = s.restored(shardConfig.Shard)
	want(s, "first", "second")
	s.tick(born+300, born+300)
	want(s.restored(shardConfig.Shard), "second", "")
}
