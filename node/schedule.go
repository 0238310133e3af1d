package node

import (
	"time"

	"headcount/cluster"
	"headcount/node/internal/peers"
)

// scheduleInForce is a schedule without the instants up to the moment at which it was set.
type scheduleInForce struct {
	whole    Schedule
	since    int64            // Unix seconds
	settings cluster.Settings // that it was parsed from
}

func (s *scheduleInForce) Next(t time.Time) time.Time {
	if t.Unix() < s.since {
		t = time.Unix(s.since, 0)
	}
	return s.whole.Next(t)
}

// followSchedule has ticks follow the schedule of a document.
func (n *Node) followSchedule(s *cluster.State) {
	whole, err := n.options.Schedule(s.Settings.TickSchedule, s.Settings.TickTimeZone)
	if err != nil {
		// It was checked by the node that replicated it: a difference of versions.
		n.logger.Error("tick.schedule cannot be parsed, so this node starts no ticks", "schedule", s.Settings.TickSchedule, "err", err)
		return
	}
	next := &scheduleInForce{whole: whole, since: s.TicksSince, settings: s.Settings}
	switch last := n.schedule.Load(); {
	case last == nil, s.TicksSince != 0:
	case s.Settings.HasTicksOf(last.settings):
		next.since = last.since
	case !peers.InForceIn(s, peers.Version080): // a node of 0.7.0 has changed it, without saying when
		next.since = n.clock.Now()
	}
	n.schedule.Store(next)
}

func (n *Node) currentSchedule() Schedule {
	if s := n.schedule.Load(); s != nil {
		return s
	}
	return nil
}
