package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"headcount/internal/wire"
	"headcount/raftgroup/internal/disk"
)

const (
	journaledGroups = 3
	pooledBytesMax  = 32 << 10
)

func journaledEntry(group int, index uint64) *raft.Log {
	size := 1 + index*7919%(pooledBytesMax+4096) // some are too large for the journal
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{byte(1 + group)}, int(size))}
}

func openJournaled(dir string, group int, journal *Journal) (*Store, error) {
	return Open(Options{
		Dir: filepath.Join(dir, fmt.Sprint(group)), Kind: WAL, SegmentBytes: 1 << 20, Journal: journal, Logger: hclog.NewNullLogger(), Fatal: func(error) {},
	})
}

// writeJournaled has each group append so many entries. It returns their directory after they are closed, and a copy
// from before, whose segments have lost what only the journal has synced.
func writeJournaled(t *testing.T, entries uint64) (closed, crashed string) {
	closed, crashed = t.TempDir(), t.TempDir()
	journal, err := OpenJournal(closed, func(bytes int) bool { return bytes <= pooledBytesMax })
	must(t, err)
	defer journal.Close()
	var writing errgroup.Group
	for group := range journaledGroups {
		s, err := openJournaled(closed, group, journal)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		writing.Go(func() (err error) {
			for index := uint64(1); index <= entries && err == nil; index++ {
				err = s.StoreLog(journaledEntry(group, index))
			}
			return err
		})
	}
	err = errors.Join(writing.Wait(), os.CopyFS(crashed, os.DirFS(closed)))
	data, _ := os.ReadFile(filepath.Join(crashed, journalFile))
	frames, _ := intactFrames(data)
	if len(frames) < 3 {
		t.Fatalf("the journal has %d frames: %v", len(frames), err)
	}
	for f := (wire.Reader{Rest: slices.Concat(frames[1:]...)}); len(f.Rest) > 0 && err == nil; {
		err = clearFile(filepath.Join(crashed, f.Text()), int64(f.Number()), len(f.Bytes()))
	}
	if err != nil {
		t.Fatal(err)
	}
	return closed, crashed
}

// wholeAfterReplay counts the groups that have all their entries. The others must say that they are damaged.
func wholeAfterReplay(t *testing.T, dir string, entries uint64) (whole int) {
	t.Helper()
	journal, err := OpenJournal(dir, func(int) bool { return false })
	must(t, err)
	for group := range journaledGroups {
		s, err := openJournaled(dir, group, journal)
		if errors.As(err, new(*disk.Damage)) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for index := uint64(1); index <= entries; index++ {
			if l := new(raft.Log); s.GetLog(index, l) != nil || !bytes.Equal(l.Data, journaledEntry(group, index).Data) {
				t.Fatalf("group %d has lost entry %d, and does not say so", group, index)
			}
		}
		whole++
	}
	return whole
}

func TestTheJournalOutlastsALossOfPower(t *testing.T) {
	t.Parallel()
	const entries = 140 // through a checkpoint and three segments
	closed, crashed := writeJournaled(t, entries)
	if wholeAfterReplay(t, crashed, entries) != journaledGroups {
		t.Error("a log is damaged")
	}
	if err := os.Remove(filepath.Join(closed, journalFile)); err != nil || wholeAfterReplay(t, closed, entries) != journaledGroups {
		t.Errorf("a log that was closed needs the journal: %v", err)
	}
}

func TestADamagedJournalIsToldFromATornOne(t *testing.T) {
	t.Parallel()
	const entries = 8
	_, crashed := writeJournaled(t, entries)
	intact, _ := os.ReadFile(filepath.Join(crashed, journalFile))
	frames, _ := intactFrames(intact)
	end := len(slices.Concat(frames...)) + len(frames)*journalHeaderBytes
	wholeWith := func(journal []byte) int {
		dir := t.TempDir()
		err := errors.Join(os.CopyFS(dir, os.DirFS(crashed)), os.WriteFile(filepath.Join(dir, journalFile), journal, 0o600))
		for group := range journaledGroups { // what it says of the last syncs is not synced itself
			err = errors.Join(err, clearFile(filepath.Join(dir, fmt.Sprint(group), disk.RetiredDir, disk.ControlFile), 0, controlSlots))
		}
		if err != nil {
			t.Fatal(err)
		}
		return wholeAfterReplay(t, dir, entries)
	}
	torn := bytes.Clone(intact)
	copy(torn[end:], intact[:journalHeaderBytes+3])
	if wholeWith(torn) != journaledGroups || wholeWith(nil) > 0 || wholeWith(intact[:end/2]) > 0 {
		t.Error("a torn end is no damage, and a short file is")
	}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 12 {
		at, flipped := 5*i, bytes.Clone(intact)
		if i%2 == 1 {
			at = random.IntN(end - journalHeaderBytes - len(frames[len(frames)-1]))
		}
		if flipped[at] ^= 1 << random.IntN(8); wholeWith(flipped) > 0 {
			t.Errorf("a flipped bit at %d is not noticed", at)
		}
	}
}

func TestACheckpointKeepsTheJournalUnlessTheLogsAreSynced(t *testing.T) {
	t.Parallel()
	j := &Journal{dir: t.TempDir()}
	defer j.Close()
	segment, err := os.Create(filepath.Join(j.dir, "segment"))
	if err = errors.Join(err, j.commit(segment, 0, []byte("entry")), segment.Close()); err != nil { // so its sync fails
		t.Fatal(err)
	}
	if j.forget(segment) == nil || j.commit(segment, 5, []byte("more")) == nil {
		t.Error("the journal goes on after a sync has failed")
	}
	err = ReplayJournal(j.dir)
	if got, _ := os.ReadFile(segment.Name()); err != nil || string(got) != "entry" {
		t.Errorf("after the replay the segment has %q: %v", got, err)
	}
}
