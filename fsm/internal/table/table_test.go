package table

import (
	"math"
	"testing"
)

func TestKeysAreComparedWhole(t *testing.T) {
	w := newWorld(t, 1, 0, 0)
	w.keys = []Key{{7, 0}, {7, 1}, {7, 1 << 6}, {7, 1<<9 - 1}, {7 | 1<<63, 0}, {6, 0}, {0, 0}, {math.MaxUint64, 1<<9 - 1}}
	for i, k := range w.keys {
		w.set(k, 1, uint32(i+1))
	}
	w.check()
}

// Only a damaged snapshot has such keys.
func TestLeafRefusesOneUserTooMany(t *testing.T) {
	w := newWorld(t, 1, LeafUsersMax, 40)
	for _, k := range w.keys {
		w.set(k, 1, 1)
	}
	if p := w.find(Key{}, 1); w.table.Set(&p, 1) {
		t.Error("the leaf has taken the user")
	}
	w.set(w.keys[0], 2, 1)
	w.check()
}

// The directory goes through whole rounds in both directions, and memory follows the memberships.
func TestTableGrowsAndShrinks(t *testing.T) {
	w := newWorld(t, 1, 300_000, 0)
	for _, k := range w.keys {
		w.set(k, w.r.Uint32N(300), 1+w.r.Uint32N(20_000))
	}
	w.check()
	if perUser := w.table.Used() / int64(len(w.keys)); w.table.directory.depth == depthMin || perUser > 14 {
		t.Errorf("%d leaves, and %d bytes for each user", w.table.directory.leaves(), perUser)
	}
	for from, done := uint64(0), false; !done; done = from == 0 {
		from, _ = w.table.Sweep(from, w.removing(100))
	}
	w.check()
	if len(w.want) > 0 || w.table.directory.leaves() != 1<<depthMin {
		t.Errorf("a sweep has left %d memberships and %d leaves", len(w.want), w.table.directory.leaves())
	}
}

// The users of two leaves would be too many for one. They are all removed while a snapshot needs them.
func TestLeavesAreNotMergedUnderAViewWithoutBound(t *testing.T) {
	w := newWorld(t, 1, LeafUsersMax+100, depthMin)
	w.addBallast(300_000)
	for _, k := range w.keys {
		w.set(k, 1, 1)
	}
	w.readers = []*reader{{w.table.Open(Everything, 0), w.want.sorted()}}
	w.table.RemoveOfUser(ballast, w.removing(100))
	for _, k := range w.keys {
		w.remove(k, 1)
	}
	w.read(math.MaxInt)
}

func TestViewKeepsLittleOfRepeatedWrites(t *testing.T) {
	w := newWorld(t, 1, 10, 0)
	w.write(100, 0)
	w.open()
	w.buckets = 1_000
	w.write(100_000, 30)
	if v := w.readers[0].view; v.records > 65*len(w.keys) {
		t.Errorf("%d undo records for %d memberships", v.records, len(w.keys))
	}
	w.read(math.MaxInt)
}

func TestViewIsLostBeyondItsBound(t *testing.T) {
	w := newWorld(t, 1, 101, 1)
	v := w.table.Open(Everything, 100)
	behind := w.table.Open(Everything, 100)
	behind.SkipTo(1 << 63)
	for _, k := range w.keys {
		if v.Lost() {
			t.Fatalf("lost with %d records", len(w.want))
		}
		w.set(k, 1, 1)
	}
	if !v.Lost() || !v.Done() || v.logs != nil {
		t.Error("the view goes on")
	}
	if behind.Lost() || behind.records > 0 {
		t.Error("a view keeps writes that are behind its reader")
	}
}

func TestViewsAreClosedUpTo(t *testing.T) {
	table := New()
	first, second := table.Open(Everything, 0), table.Open(Everything, 0)
	opened := table.Opened()
	table.Open(Everything, 0)
	if second.Close(); table.ClosedUpTo(opened) {
		t.Error("the first view is open")
	}
	if first.Close(); !table.ClosedUpTo(opened) || table.ClosedUpTo(table.Opened()) {
		t.Error("only the third view is open")
	}
}
