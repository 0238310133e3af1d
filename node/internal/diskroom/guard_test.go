package diskroom

import (
	"math"
	"slices"
	"testing"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/peers"
)

const mib = 1 << 20

// free returns a disk with one replica, whose snapshot takes 800 MiB. Additions leave 996 MiB of it, removals 914, and
// erasures 32.
func free(mebibytes int64) *peers.DiskRoom {
	return &peers.DiskRoom{FreeBytes: mebibytes * mib, SnapshotBytes: 800 * mib, Replicas: 1}
}

// refused returns the kinds of write that a shard refuses.
func refused(gd *Guard, shard uint32) (list []kind) {
	for k, op := range [kinds]fsm.Op{additions: fsm.OpPut, removals: fsm.OpDelete, erasures: fsm.OpSuppress} {
		if gd.AdmitTo(shard, op) != nil {
			list = append(list, kind(k))
		}
	}
	return list
}

func TestAShardRefusesWhatItsMajorityHasNoRoomFor(t *testing.T) {
	three := cluster.Shard{Voters: []string{"a", "b", "c"}}
	moving := cluster.Shard{Voters: []string{"a", "b", "d"}, Arriving: []string{"d"}, Departing: []string{"c"}}
	for name, c := range map[string]struct {
		shard cluster.Shard
		disks disks
		want  []kind
	}{
		"all have room":                    {three, disks{"a": free(997), "b": free(997), "c": free(997)}, nil},
		"one is full":                      {three, disks{"a": free(0), "b": free(997), "c": free(997)}, nil},
		"two are nearly full":              {three, disks{"a": free(995), "b": free(995), "c": free(9999)}, []kind{additions}},
		"removals have used their room":    {three, disks{"a": free(913), "b": free(913), "c": free(913)}, []kind{additions, removals}},
		"no log can grow":                  {three, disks{"a": free(31), "b": free(31), "c": free(9999)}, []kind{additions, removals, erasures}},
		"one is down, and one is full":     {three, disks{"a": free(995), "b": free(9999)}, []kind{additions}},
		"two run an older release":         {three, disks{"a": free(0), "b": nil, "c": nil}, nil},
		"none answers":                     {three, disks{}, nil},
		"nodes without a replica":          {three, disks{"a": free(997), "b": free(997), "d": free(0), "e": free(0)}, nil},
		"a node that has no vote yet":      {moving, disks{"a": free(995), "b": free(9999), "c": free(995), "d": free(9999)}, []kind{additions}},
		"the only voter is nearly full":    {cluster.Shard{Voters: []string{"a"}}, disks{"a": free(995)}, []kind{additions}},
		"one of two voters is nearly full": {cluster.Shard{Voters: []string{"a", "b"}}, disks{"a": free(995), "b": free(9999)}, []kind{additions}},
	} {
		var gd Guard
		gd.verdict.Store(judge([]cluster.Shard{c.shard}, c.disks, nil))
		if got := refused(&gd, 0); !slices.Equal(got, c.want) || (len(gd.Findings()) > 0) != (got != nil) {
			t.Errorf("%s: the kinds %v are refused, want %v; %v", name, got, c.want, gd.Findings())
		}
	}
}

func TestFullDisksStopOnlyTheirOwnShardAndResumeWithAMargin(t *testing.T) {
	var gd Guard
	placed := []cluster.Shard{{Voters: []string{"a"}}, {Voters: []string{"b"}}}
	for _, step := range []struct {
		free    int64
		refuses bool
	}{{997, false}, {995, true}, {997, true}, {1005, false}, {997, false}} {
		gd.verdict.Store(judge(placed, disks{"a": free(step.free), "b": free(9999)}, gd.verdict.Load()))
		if (refused(&gd, 0) != nil) != step.refuses || refused(&gd, 1) != nil || refused(&gd, 2) != nil {
			t.Errorf("with %d MiB: %v", step.free, gd.Findings())
		}
	}
}

// The leader shortens the window only while the outbox has no room. If its own answer decided that, the other node would
// refuse additions until the window had grown old.
func TestTheLeaderSeesNoRoomWhileAnotherNodeRefuses(t *testing.T) {
	placed := []cluster.Shard{{Voters: []string{"a"}}}
	once := judge(placed, disks{"a": free(0)}, nil)
	for mebibytes := int64(990); mebibytes <= 1010; mebibytes++ {
		var leader, other Guard
		all := disks{"a": free(mebibytes)}
		all["a"].FreeBytes += mib / 2
		leader.verdict.Store(judge(placed, all, nil))
		other.verdict.Store(judge(placed, all, once))
		if refuses := refused(&other, 0) != nil; refuses != (leader.OutboxRoom(0) <= 0) {
			t.Errorf("with %d MiB, the outbox has %d bytes, and the other node shows %v", mebibytes, leader.OutboxRoom(0), other.Findings())
		}
	}
}

func TestASnapshotIsTakenEarlyIfItFitsAndPays(t *testing.T) {
	for mebibytes, want := range map[int64]int64{1500: 400 * mib, 1000: 16 * mib, 840: 16 * mib, 820: math.MaxInt64} {
		if got := gainMin(*free(mebibytes), 800*mib); got != want {
			t.Errorf("with %d MiB free, it must free %d MiB, want %d", mebibytes, got/mib, want/mib)
		}
	}
}

func TestAReportIsCorrectedByWhatWasWrittenSince(t *testing.T) {
	e := estimator{reports: make(map[string]heardRoom)}
	first, second := free(2000), free(1900)
	for i, step := range []struct {
		written  written
		report   *peers.DiskRoom
		wantFree int64
	}{
		{written{}, first, 2000},
		{written{logged: 10 * mib, sent: 5 * mib}, first, 1980},
		{written{logged: 0, sent: 15 * mib}, first, 1960}, // after a snapshot
		{written{logged: 1 * mib, sent: 15 * mib}, second, 1898},
		{written{logged: 1 * mib, sent: 15 * mib}, second, 1898},
	} {
		e.advance(step.written)
		if got := e.roomOf("a", step.report); got.FreeBytes != step.wantFree*mib {
			t.Errorf("step %d: %d MiB are free, want %d", i, got.FreeBytes/mib, step.wantFree)
		}
	}
}
