package node

import (
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/internal/errcode"
	"headcount/internal/timeparse"
)

// trialSeconds is the age up to which a finer schedule may push a point out without being confirmed, so that schedules
// can be tried on a new cluster.
const trialSeconds = 60 * 60

// checkHistoryKept returns a *Refused if the history would lose points under other settings.
func (n *Node) checkHistoryKept(to cluster.Settings) error {
	now := n.clock.Now()
	before, after := n.extentOf(n.Settings(), now), n.extentOf(to, now)
	if after.points >= before.points && !after.isShorter(before) {
		return nil
	}
	points, err := n.History(Read{Linearizable: true}, nil, 0, timeparse.Max)
	if err != nil {
		return err
	}
	lost := after.loses(points, before, now)
	if lost == 0 {
		return nil
	}
	cause := fmt.Sprintf("keeps only %d", after.points)
	if lost > len(points)-after.points {
		cause = "covers only " + timeparse.FormatLength(after.seconds)
	}
	return &Refused{Code: errcode.DropsHistory, Reason: fmt.Sprintf(
		"this change drops %d of the %d points of the history, those up to %s, because the history then %s: "+
			`headcount set --yes accepts that, and so does "dropHistory":true in the API`,
		lost, len(points), time.Unix(points[lost-1].At, 0).UTC().Format(time.RFC3339), cause)}
}

// extent is how much a full history holds.
type extent struct {
	points  int
	seconds int64
}

func (n *Node) extentOf(s cluster.Settings, now int64) extent {
	const yearsMax = 100
	e := extent{points: int(s.HistoryPoints)}
	schedule, err := n.options.Schedule(s.TickSchedule, s.TickTimeZone)
	if err != nil {
		return e // see [Node.followSchedule]
	}
	first := schedule.Next(time.Unix(now, 0))
	last := first
	for i := 0; i < e.points && last.Year()-first.Year() < yearsMax; i++ {
		last = schedule.Next(last)
	}
	e.seconds = last.Unix() - first.Unix()
	return e
}

// isShorter allows for the little that another hour or time zone changes.
func (e extent) isShorter(other extent) bool { return e.seconds < other.seconds-other.seconds/100 }

// loses returns how many points go if the history changes to this extent from an earlier one. They are the first ones:
// the surplus goes at once, and the next ticks push out what is too old.
func (e extent) loses(points []Point, earlier extent, now int64) int {
	lost := max(len(points)-e.points, 0)
	for e.isShorter(earlier) && lost < len(points) && now-points[lost].At > max(e.seconds, trialSeconds) {
		lost++
	}
	return lost
}
