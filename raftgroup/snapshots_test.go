package raftgroup

import "testing"

// The next snapshot waits until the log has grown by as much as the last one has, and by
// a share that differs from node to node.
func TestSnapshotsWriteNoMoreThanTheLog(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, 1).all[0]
	for range 300 {
		r.mustApply(t, "some words")
	}
	if !r.snapshotDue(1) {
		t.Fatal("the first snapshot is not due")
	}
	before := r.snapshotDelay
	r.snapshot(t.Context())
	delay := r.snapshotDelay
	if delay == before || delay < 0 || delay >= snapshotDelayMax {
		t.Fatalf("snapshots are delayed by %v and %v of the log", before, delay)
	}
	list, err := r.snapshots.List()
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	for {
		r.mustApply(t, "x")
		bytes := r.LogBytesSinceSnapshot()
		enough := float64(bytes) >= float64(list[0].Size)*(1+delay)
		if due := r.snapshotDue(1); due != enough {
			t.Fatalf("after %d bytes of log and a snapshot of %d, the next is due: %v", bytes, list[0].Size, due)
		}
		if r.snapshotDue(bytes + 1) {
			t.Fatal("it is due before the least that is asked for")
		}
		if enough {
			return
		}
	}
}

// What a restart finds in the log and applies again counts for the next snapshot: a node that is
// restarted often would otherwise never take one.
func TestRestartKnowsHowMuchLogNoSnapshotCovers(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, 1)
	uncovered := func() int64 {
		_, log := g.all[0].applied.sinceSnapshot()
		return log.entries
	}
	restart := func() {
		g.all[0].close(t)
		g.all[0] = g.start("n1")
		g.awaitLeader()
	}
	for range 50 {
		g.all[0].mustApply(t, "x")
	}
	state := string(g.all[0].machine.state())
	restart()
	if n := uncovered(); n < 50 {
		t.Errorf("%d entries are not in a snapshot, want at least 50", n)
	}
	g.all[0].snapshot(t.Context())
	if n := uncovered(); n >= 50 {
		t.Errorf("%d entries are not in the snapshot just taken", n)
	}
	restart()
	if n := uncovered(); n >= 50 {
		t.Errorf("after a restart %d entries are not in the snapshot", n)
	}
	if got := string(g.all[0].machine.state()); got != state {
		t.Errorf("after restarts the machine has %q, want %q", got, state)
	}
}
