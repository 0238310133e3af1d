package replica

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// watchLock ends the process if the machine stays locked, which is a bug. The node's reports and counts wait for
// that lock too, so it could neither serve its other shards nor replace this replica.
func (r *Replica) watchLock() {
	var waited atomic.Int64 // checks
	var reading sync.WaitGroup
	defer wait.For(&reading)
	reading.Go(func() {
		wait.Every(r.ctx, peers.ReportEvery, func() {
			r.Machine.Stats()
			waited.Store(0)
		})
	})
	wait.Every(r.ctx, peers.ReportEvery, func() {
		if waited.Add(1) == int64(r.checksIn(stalledReplicaTimeouts)) {
			r.endHanging()
		}
	})
}

func (r *Replica) endHanging() {
	r.Fatal(fmt.Errorf("shard %d: its replica hangs at index %d, and cannot be closed: start the node again", r.Shard, r.Machine.Index()))
}

// CloseDamaged closes a replica that is to be replaced. Raft waits for an entry that is being applied, and if that
// never ends, only a restart helps.
func (r *Replica) CloseDamaged() error {
	hangs := time.AfterFunc(max(r.Raft.DiskStallMax, time.Minute), r.endHanging)
	defer hangs.Stop()
	return r.Close()
}
