package logstore

import (
	"os"
	"testing"

	"golang.org/x/sync/errgroup"

	"headcount/internal/testenv"
)

// purge does what a group does when a snapshot has everything.
func purge(t *testing.T, s *Store, index uint64) (cut uint64) {
	t.Helper()
	for {
		end, err := s.FileEnd(index)
		if must(t, err); end == 0 {
			must(t, s.Scrub())
			return cut
		}
		first, err := s.FirstIndex()
		must(t, err)
		must(t, s.DeleteRange(first, end))
		cut = end
	}
}

// Appends go on during a purge, and neither they nor the vote are lost.
func TestPurgeLeavesOnlyLaterEntries(t *testing.T) {
	for _, kind := range []Kind{WAL, Bolt} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := openTestStore(t, dir, kind)
			must(t, s.SetUint64([]byte("CurrentTerm"), 7))
			appendEntries(t, s, 100, 199)
			if len(testenv.FilesWith(t, dir, "entry 1")) == 0 {
				t.Fatal("the entries cannot be found")
			}
			var writing errgroup.Group
			writing.Go(func() error { appendEntries(t, s, 200, 499); return nil })
			cut := purge(t, s, 199)
			must(t, writing.Wait())
			appendEntries(t, s, 500, 500)
			closeStore(t, s)
			if paths := testenv.FilesWith(t, dir, "entry 1"); len(paths) > 0 {
				t.Errorf("%v have purged entries", paths)
			}
			s = openTestStore(t, dir, kind)
			defer closeStore(t, s)
			wantEntries(t, s, cut+1, 500)
			if term, err := s.GetUint64([]byte("CurrentTerm")); term != 7 {
				t.Errorf("the term is %d (%v)", term, err)
			}
		})
	}
}

func TestPurgeOfALogThatWasInBolt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, Bolt)
	appendEntries(t, s, 1, 300)
	closeStore(t, s)
	s = openTestStore(t, dir, WAL)
	purge(t, s, 300)
	closeStore(t, s)
	if paths := testenv.FilesWith(t, dir, "entry "); len(paths) > 0 {
		t.Errorf("%v have purged entries", paths)
	}
}

// The journal loses what all groups have appended. Their logs have it, and later appends survive a crash.
func TestPurgeClearsTheJournal(t *testing.T) {
	t.Parallel()
	dir, crashed := t.TempDir(), t.TempDir()
	journal, err := OpenJournal(dir, func(int) bool { return true })
	must(t, err)
	defer journal.Close()
	var stores [2]*Store
	for group := range stores {
		stores[group], err = openJournaled(dir, group, journal)
		must(t, err)
		defer closeStore(t, stores[group])
		appendEntries(t, stores[group], 100, 199)
	}
	inJournal := func() bool { return len(testenv.FilesWith(t, journal.file.Name(), "entry 1")) > 0 }
	if !inJournal() {
		t.Fatal("the journal was not used")
	}
	if purge(t, stores[0], 199); inJournal() {
		t.Error("the journal has purged entries")
	}
	appendEntries(t, stores[1], 200, 205)

	must(t, os.CopyFS(crashed, os.DirFS(dir)))
	replayed, err := OpenJournal(crashed, func(int) bool { return true })
	must(t, err)
	s, err := openJournaled(crashed, 1, replayed)
	if err != nil {
		t.Fatalf("after a crash: %v", err)
	}
	defer closeStore(t, s)
	wantEntries(t, s, 100, 205)
}
