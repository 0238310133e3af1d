package audiences

import "time"

const (
	// Passes take one part in divisorUsual of a processor on their busiest node. If the counts would get older than
	// intervalWanted so, they take up to one part in divisorMin.
	divisorUsual   = 50
	divisorMin     = 10
	intervalMin    = time.Second
	intervalWanted = 40 * time.Second
)

// budget says when the next pass may begin. The zero value allows it at once.
type budget struct {
	tick    time.Time // for a tick, which may borrow the time of one pass
	changed time.Time // for new definitions, or after a failure
	usual   time.Time
}

// after returns the budget after a pass.
func (b budget) after(began time.Time, worked time.Duration) budget {
	if began.Before(b.changed) {
		began = b.changed
	}
	least := divisorMin * worked
	return budget{began, began.Add(least), began.Add(max(intervalMin, least, min(divisorUsual*worked, intervalWanted)))}
}
