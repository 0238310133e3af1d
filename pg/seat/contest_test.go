package seat

import (
	"fmt"
	"testing"

	"headcount/internal/finding"
	"headcount/pg/pglayout"
)

func TestWhoMayTakeOver(t *testing.T) {
	own := pglayout.Seat{Incarnation: "own", Place: 1}
	seats := []pglayout.Seat{{Incarnation: "other", Place: 2}}
	other, displacing := pglayout.Occupancy{Latest: "other", Seats: seats}, pglayout.Occupancy{Latest: "other", Seats: seats, HasCursor: true, HasCopied: true}
	idle, released := pglayout.Occupancy{Latest: "other", Seats: seats, HasCursor: true}, pglayout.Occupancy{Latest: "own", HasCursor: true}
	const seenAt = 100
	for name, c := range map[string]struct {
		database pglayout.Occupancy
		looks    string // a letter for each: the other cluster is "a"live or "s"till, the "o"wn cursor moves, or the look "f"ails
		record   *finding.Record
		insists  bool
		want     bool
	}{
		"a successor":                    {database: other, looks: "ssssss", want: true},
		"too few looks":                  {database: other, looks: "sssss"},
		"an outage in between":           {database: other, looks: "ssssfssss"},
		"a rehearsal":                    {database: other, looks: "sassssssss"},
		"a rehearsal that has restarted": {database: other, looks: "ssssss", record: &finding.Record{}},
		"a resync after the owner's end": {database: other, looks: "sasssss", insists: true, want: true},
		"a resync beside the owner":      {database: other, looks: "sssssssa", insists: true},
		"displaced":                      {database: displacing, looks: "ssssss"},
		"displaced, with a resync":       {database: displacing, looks: "ssssss", insists: true},
		"displaced and dismissed":        {database: displacing, looks: "sasssss", record: dismissedAt(seenAt), want: true},
		"alive since the dismissal":      {database: other, looks: "sasssss", record: dismissedAt(seenAt - 1)},
		"the other has copied nothing":   {database: idle, looks: "ssssss", want: true},
		"an upgrade of all nodes":        {database: released, looks: "ssssss", want: true},
		"upgraded copies of the disks":   {database: released, looks: "ssossssss"},
	} {
		seen := contest{insisted: c.insists}
		for i, look := range c.looks {
			switch look {
			case 'a':
				c.database.Signs = fmt.Sprint(i)
			case 'o':
				c.database.OwnSigns = fmt.Sprint(i)
			}
			if seen.look(c.database, seenAt); look == 'f' {
				seen.looked = false
			}
		}
		if got := seen.mayTakeOver(own, c.record); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func dismissedAt(latest int64) *finding.Record {
	r := &finding.Record{Dismissed: true}
	r.Latest = latest
	return r
}
