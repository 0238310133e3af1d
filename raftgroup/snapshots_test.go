package raftgroup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The next snapshot waits until the log has grown by as much as the last one has, or by half of that if a replay
// would take too long.
func TestSnapshotsKeepToTheirBudgetOfWrites(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, 1).all[0]
	for range 300 {
		r.mustApply(t, "some words")
	}
	if due, _ := r.snapshotDue(1, 0); !due {
		t.Fatal("the first snapshot is not due")
	}
	r.snapshot(t.Context())
	list, err := r.snapshots.List()
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	for size, overdue := list[0].Size, false; !overdue; {
		r.mustApply(t, "x")
		bytes := r.LogBytesSinceSnapshot()
		for _, c := range []struct {
			bytesMin  int64
			replayMax time.Duration
			want      bool
		}{
			{1, time.Hour, bytes >= size},
			{1, time.Nanosecond, bytes >= size/2},
			{bytes + 1, time.Nanosecond, false},
		} {
			if due, _ := r.snapshotDue(c.bytesMin, c.replayMax); due != c.want {
				t.Fatalf("%+v: after %d bytes of log and a snapshot of %d, the next is due: %v", c, bytes, size, due)
			}
		}
		if _, overdue = r.snapshotDue(1, 0); overdue != (bytes >= 2*size) {
			t.Fatalf("after %d bytes of log and a snapshot of %d, the next is overdue: %v", bytes, size, overdue)
		}
	}
}

// Each replica hears the others' claims late, acts at random moments, and wants the next turn as soon as it has had one.
func TestReplicasTakeTurns(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, 3)
	leader := g.awaitLeader()
	type report struct {
		claim uint64
		asked time.Time
	}
	heard := map[[2]string]report{}
	for _, r := range g.all {
		r.options.ClaimOf = func(node string) (uint64, time.Time, bool) {
			theirs := heard[[2]string{r.options.Node, node}]
			return theirs.claim, theirs.asked, node != r.options.Node
		}
	}
	awaitEntry := func() {
		leader.mustApply(t, "x")
		for index := leader.LastIndex(); slices.ContainsFunc(g.all, func(r *replica) bool { return r.raft.AppliedIndex() < index }); {
			time.Sleep(time.Millisecond)
		}
	}
	awaitEntry()
	random, turns := rand.New(rand.NewPCG(1, 0)), map[string]int{}
	var taking *replica
	for taken, step := 0, 0; taken < 30; step++ {
		from, to := g.all[random.IntN(3)], g.all[random.IntN(3)]
		heard[[2]string{to.options.Node, from.options.Node}] = report{from.SnapshotClaim(), time.Now()}
		switch r := g.all[random.IntN(3)]; {
		case step > 100_000:
			t.Fatalf("nobody gets the turn after %v", turns)
		case r == taking && random.IntN(20) == 0:
			awaitEntry()
			r.snapshot(t.Context())
			taking, taken, turns[r.options.Node] = nil, taken+1, turns[r.options.Node]+1
		case r == taking || !r.hasTurn():
		case taking != nil:
			t.Fatalf("%s and %s have the turn", r.options.Node, taking.options.Node)
		default:
			taking = r
		}
	}
	if min(turns["n1"], turns["n2"], turns["n3"]) < 7 {
		t.Errorf("the turns: %v", turns)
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

// Raft's shutdown waits for a snapshot that is being written, which takes minutes in a large shard.
func TestClosingEndsASnapshot(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, 1).all[0]
	sink, err := r.snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("before")); err != nil {
		t.Fatal(err)
	}
	r.Group.stop()
	if _, err := sink.Write([]byte("after")); err == nil {
		t.Error("the snapshot goes on")
	}
	if err := sink.Cancel(); err != nil {
		t.Error(err)
	}
}
