package cluster

import "testing"

func TestASplitIsPreparedAndThenAnnounced(t *testing.T) {
	split, other := &Split{Parent: 0, Child: 2}, &Split{Parent: 1, Child: 2}
	voters := []string{"n1"}
	s := &State{Birth: &Birth{Shards: 2}, Nodes: map[string]Node{"n1": {ID: "n1"}}, Shards: []Shard{{Voters: voters}, {Voters: voters}}}
	for _, step := range []struct {
		what    string
		command Command
		taken   bool
	}{
		{"announcing before preparing", Command{Prepared: split}, false},
		{"preparing", Command{Prepare: split}, true},
		{"preparing again", Command{Prepare: split}, false},
		{"preparing another shard", Command{Prepare: other}, false},
		{"splitting unprepared", Command{Split: split}, false},
		{"moving the parent", Command{Move: &Move{Shard: 0, Voters: voters}}, false},
		{"moving another shard", Command{Move: &Move{Shard: 1, Voters: voters}}, true},
		{"announcing another split", Command{Prepared: other}, false},
		{"announcing", Command{Prepared: split}, true},
		{"announcing again", Command{Prepared: split}, false},
	} {
		next, err := s.apply(step.command)
		if (err == nil) != step.taken {
			t.Fatalf("%s: %v", step.what, err)
		}
		if err == nil {
			s = next
		}
	}
	if got, ok := s.Splitting(); !ok || got != *split || s.Preparing != nil || !s.PreparesSplits {
		t.Errorf("the document ends as %+v", s)
	}
}
