package node

import (
	"context"
	"time"

	"headcount/fsm"
)

// firstSettings waits until the shard has settings: a machine without any takes no segment and
// copies nothing.
func (r *replica) firstSettings(ctx context.Context) bool {
	for ctx.Err() == nil {
		if r.machine.Stats().Settings.Revision > 0 {
			return true
		}
		r.replicateSettings(ctx)
	}
	return false
}

// replicateSettings proposes the cluster's settings to the shard if its machine has others. It reports
// whether the machine has them now.
func (r *replica) replicateSettings(ctx context.Context) bool {
	state := r.node.document()
	halvings := state.Halvings()[r.shard] // so that splits do not multiply what outboxes may take of a disk
	want := fsm.Settings{
		Revision:       state.Revision,
		SegmentsMax:    state.Settings.SegmentsMax,
		OutboxBytesMax: (state.Settings.OutboxBytesMax + 1<<halvings - 1) >> halvings, // rounded up: 0 would end the copy
		HistoryPoints:  state.Settings.HistoryPoints,

		OutboxWindowBytesMax: state.Settings.OutboxWindowBytesMax >> halvings,
		OutboxWindowSeconds:  state.Settings.OutboxWindowSeconds,
	}
	have := r.machine.Stats().Settings
	same := have
	same.Revision = want.Revision
	if want.Revision <= have.Revision || want == same {
		return true
	}
	if _, err := r.group.Apply(ctx, fsm.AppendSettings(nil, want)); err != nil {
		r.logger.Warn("settings not replicated yet", "err", err)
		pause(ctx, 100*time.Millisecond)
		return false
	}
	r.logger.Info("settings replicated", "settings", want)
	return true
}

// keepSettings replicates the cluster's settings to the shard whenever they change, until ctx ends.
func (r *replica) keepSettings(ctx context.Context) {
	for ctx.Err() == nil {
		c := r.node.core.Load()
		if !r.replicateSettings(ctx) {
			continue
		}
		select {
		case <-c.outdated:
		case <-ctx.Done():
		}
	}
}
