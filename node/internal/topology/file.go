package topology

import (
	"context"
	"errors"
	"time"

	"headcount/cluster"
	"headcount/internal/errcode"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

// replicateFile has the cluster take what has changed in this node's cluster.yml.
func (tp *Topology) replicateFile(ctx context.Context) {
	state := tp.Document.Applied()
	have := state.FileSettings()
	want := tp.wantedSettings(have)
	if want == have {
		return
	}
	c := cluster.Command{Settings: &want}
	var err error
	if !want.HasTicksOf(have) {
		c.SettingsAt, err = tp.scheduleBegins()
	}
	if err == nil {
		err = tp.CheckHistoryKept(state.WithFile(want))
	}
	refused, isRefused := errors.AsType[*fault.Refused](err)
	switch {
	case isRefused && refused.Code == errcode.DropsHistory && tp.Peers.InForce(peers.Version080):
		c.KeepsHistory = true // a file cannot say yes
		tp.Logger.Warn("the change of tick or cluster.history_points in cluster.yml is not applied", "reason", err)
	case err != nil: // these keys wait for a later round
		want, c.SettingsAt = want.WithHistoryOf(have), 0
	}
	applied := want
	if c.KeepsHistory {
		applied = want.WithHistoryOf(state.Settings)
	}
	if want != have {
		tp.try(ctx, c, "the settings of cluster.yml now apply to the whole cluster", "settings", applied)
	}
}

// scheduleBegins returns the instant after which a schedule ticks that is set now. The error is a *Refused or a *NotApplied.
func (tp *Topology) scheduleBegins() (int64, error) {
	if !tp.Peers.InForce(peers.Version080) {
		return 0, fault.Refusedf("nothing was changed, because nodes of release 0.7.0 would apply a new schedule to the past: upgrade all nodes first")
	}
	now, certain := tp.Clock.Certain()
	if !certain { // an instant in the future would stop the ticks
		return 0, &fault.NotApplied{Reason: "the cluster's time is in doubt, so a new schedule cannot begin: see headcount status", RetryAfter: 5 * time.Second}
	}
	return now, nil
}
