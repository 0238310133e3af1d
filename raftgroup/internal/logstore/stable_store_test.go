package logstore

import "testing"

// A node that forgets its vote gives another one in the same term, and two leaders follow.
func TestVoteOutlivesARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, WAL)
	for term, candidate := range []string{"n1", "n3"} {
		if err := s.stable.SetUint64([]byte("LastVoteTerm"), uint64(term)); err != nil {
			t.Fatal(err)
		}
		if err := s.stable.Set([]byte("LastVoteCand"), []byte(candidate)); err != nil {
			t.Fatal(err)
		}
	}
	closeStore(t, s)

	s = openTestStore(t, dir, WAL)
	defer closeStore(t, s)
	term, err := s.stable.GetUint64([]byte("LastVoteTerm"))
	if err != nil || term != 1 {
		t.Errorf("the last vote was in term %d (%v), want 1", term, err)
	}
	if candidate, err := s.stable.Get([]byte("LastVoteCand")); err != nil || string(candidate) != "n3" {
		t.Errorf("the last vote was for %q (%v), want n3", candidate, err)
	}
}
