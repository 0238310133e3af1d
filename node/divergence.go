package node

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
)

const (
	// digestEvery is how many entries apart all replicas note their digest: under load they are never
	// at the same index when they report.
	digestEvery = 1024
	// digestsMax bounds the indexes that are remembered: for some seconds of reports.
	digestsMax = 128
)

// digests are what replicas of a shard, this one among them, had at the same indexes. Equal replicas
// have equal digests there. Who has another than a majority of the voters is wrong, and heals
// ([damage]). While replicas differ and no majority agrees, nobody knows who is wrong: the shard's
// leader then refuses writes, and its nodes are not ready.
type digests struct {
	mu      sync.Mutex
	byIndex map[uint64]map[string]string   // by node ID
	shared  atomic.Pointer[peers.DigestAt] // this replica's last one that all note
}

// verdict is what the digests say of this replica.
type verdict int

const (
	undisputed verdict = iota // as far as is known
	disputed                  // replicas differ, and no majority agrees
	wrong                     // a majority agrees on another state
)

func (d *digests) note(node string, at peers.DigestAt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byIndex[at.Index] == nil {
		d.byIndex[at.Index] = make(map[string]string)
	}
	d.byIndex[at.Index][node] = at.Digest
	if len(d.byIndex) > digestsMax {
		delete(d.byIndex, slices.Min(slices.Collect(maps.Keys(d.byIndex))))
	}
}

// judge goes by the last index at which a majority of the voters agrees, or any of them differ.
func (d *digests) judge(self string, voters []string) (verdict, uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	indexes := slices.Sorted(maps.Keys(d.byIndex))
	for _, index := range slices.Backward(indexes) {
		at := d.byIndex[index]
		agree := make(map[string]int) // voters, by digest
		for _, id := range voters {
			if digest, known := at[id]; known {
				agree[digest]++
			}
		}
		for digest, n := range agree {
			if n <= len(voters)/2 {
				continue
			}
			if mine, known := at[self]; known && mine != digest {
				return wrong, index
			}
			return undisputed, index
		}
		if len(agree) > 1 {
			return disputed, index
		}
	}
	return undisputed, 0
}

func digestOf(m *fsm.Machine) peers.DigestAt {
	s := m.Stats()
	return peers.DigestAt{Index: s.Index, Digest: fmt.Sprintf("%016x", s.Digest)}
}

// compareDigests notes another node's digests beside ours.
func (n *Node) compareDigests(r peers.Report) {
	c := n.core.Load()
	if c == nil {
		return
	}
	for _, replica := range c.replicas() {
		theirs, ok := r.Groups[groups.ShardName(replica.shard)]
		if !ok || theirs.Replica == nil {
			continue
		}
		ours := digestOf(replica.machine)
		replica.digests.note(replica.self, ours)
		replica.digests.note(r.Node, peers.DigestAt{Index: theirs.Replica.Index, Digest: theirs.Replica.Digest})
		if theirs.Shared != nil {
			replica.digests.note(r.Node, *theirs.Shared)
		}
		if theirs.Replica.Index == ours.Index && theirs.Replica.Digest != ours.Digest {
			n.diverged.Add(1)
			n.logger.Error("replicas differ", "shard", replica.shard, "index", ours.Index, "digest", ours.Digest, "node", r.Node, "theirs", theirs.Replica.Digest)
		}
	}
}

// judgeDigests acts on what the digests say, until the replica stops.
func (r *replica) judgeDigests() {
	wait.Every(r.ctx, peers.ReportEvery, func() {
		v, index := r.digests.judge(r.self, r.voters())
		if v == wrong {
			r.damaged.Store(&groups.Damage{Group: r.group.Name(), What: fmt.Sprintf("its state at index %d was not that of a majority", index)})
			r.stop()
			return
		}
		switch was := r.disputed.Swap(v == disputed); {
		case !was && v == disputed:
			r.logger.Error("replicas differ, and no majority agrees: the shard takes no writes", "index", index)
		case was && v != disputed:
			r.logger.Info("a majority of the replicas agrees again: the shard takes writes", "index", index)
		}
	})
}

const disputedReason = "has replicas that differ, and no majority that agrees: it takes no writes. Start the nodes that are missing; " +
	"if none is, let those with wrong counts leave, remove their data directories, and let them join anew"

// refusal says why this replica, which leads, does not take a batch now; nil if it does.
func (r *replica) refusal(b fsm.Batch) error {
	switch {
	case r.machine.OutboxIsFull() && !b.IsReplacement():
		return write.OutboxFull()
	case r.disputed.Load():
		return &NotApplied{Reason: fmt.Sprintf("shard %d %s", r.shard, disputedReason), RetryAfter: time.Second}
	}
	return nil
}
