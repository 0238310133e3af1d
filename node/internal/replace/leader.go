package replace

import (
	"context"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
)

// carryOutPause is after how long a replacement that has failed is tried again.
const carryOutPause = 100 * time.Millisecond

// Finish carries out the replacements that the document has, until ctx ends. It is a duty of the cluster group's leader.
func (rp *Replacer) Finish(ctx context.Context) {
	for ctx.Err() == nil {
		changed := rp.Document.Changed()
		r := rp.Document.Applied().Replacement
		if r != nil {
			if err := rp.carryOut(ctx, *r); err != nil {
				rp.Logger.Warn("segment not replaced in all shards yet", "segment", r.Title, "with", r.With, "err", err)
				wait.Pause(ctx, carryOutPause)
				continue
			}
			rp.Logger.Info("segment replaced", "segment", r.Title, "with", r.With)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (rp *Replacer) carryOut(ctx context.Context, r cluster.Replacement) error {
	_, err := rp.Shards.BornWithTime()
	if err != nil {
		return err
	}
	failpoint.Reach(failpoint.ReplacementNoted, groups.ClusterName)
	// Shards that have it already ignore it.
	_, _, err = rp.Shards.WriteEverywhere(ctx, fsm.Record{Op: fsm.OpReplace, Segment: []byte(r.Title), With: []byte(r.With), Number: r.Number})
	if err != nil {
		return err
	}
	failpoint.Reach(failpoint.ReplacementWritten, groups.ClusterName)
	return rp.Topology.Apply(ctx, cluster.Command{EndReplacement: r.Number})
}
