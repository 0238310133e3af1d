package fitness

import (
	"slices"
	"time"
)

// Grade says how unfit a node is to lead. Reports carry the numbers.
type Grade int

// The grades, the best first.
const (
	Fit        Grade = iota
	Recovering       // it was unfit lately. It keeps what it leads, but is not preferred
	Drained          // by an operator
	NoPostgres       // which a fellow voter reaches
	Slow
	VerySlow // so that writes fail
	Unable   // to take any write: it is stopping or silent, or its replica does not apply the log
)

// IsSlow reports whether everything is slow that waits for such a node.
func (g Grade) IsSlow() bool { return g == Slow || g == VerySlow }

// Interval is how often a node is judged. All times here are counted in intervals, so a pause of the process adds nothing.
const Interval = 500 * time.Millisecond

const (
	// A node is slow from when its score reaches slowScore until it is back at 0. Each interval adds one of the others.
	slowScore    = 10
	symptomScore = 1
	severeScore  = 3
	wellScore    = -2

	// noPostgresAfter exceeds the time by which two nodes notice the beginning or the end of one outage apart.
	noPostgresAfter = 20 * time.Second

	// A node that was unfit must be well for its probation. That doubles each time, until it has been well for forgivenAfter.
	probationMin  = 30 * time.Second
	probationMax  = 16 * time.Minute
	forgivenAfter = time.Hour
)

// Record is the verdict on a node, with as much of its past as the next one needs. The zero value is that of a fit node.
type Record struct {
	Grade     Grade         // never Drained or Unable, which are not measured
	Why       string        // it is or was last unfit
	Probation time.Duration // for how long it must be well
	WasNear   bool          // to its fellow voters, at any time. Otherwise it may be far away on purpose

	score      int
	noPostgres time.Duration // for how long only others have reached it
	well       time.Duration
}

// Next returns the record after one more interval. others are the signs of the node's fellow voters that answer.
func (r Record) Next(own Signs, others []Signs) Record {
	r.WasNear = r.WasNear || own.RoundTrip > 0 && own.RoundTrip < roundTripFloor
	figure, why := symptom(own, others)
	points, slow := wellScore, Slow
	switch {
	case figure >= severeMin:
		points, slow = severeScore, VerySlow
	case figure > 0:
		points = symptomScore
	}
	r.score = min(max(r.score+points, 0), slowScore)

	r.noPostgres += Interval
	if !own.NoPostgres || !slices.ContainsFunc(others, func(s Signs) bool { return !s.NoPostgres }) {
		r.noPostgres = 0
	}

	switch {
	case r.score == slowScore:
		return r.unfit(slow, why)
	case r.score > 0 && r.Grade.IsSlow():
		return r
	case r.noPostgres >= noPostgresAfter:
		return r.unfit(NoPostgres, "it cannot use PostgreSQL, which other nodes can")
	}
	return r.recover(figure == 0 && own.Sync < syncFloor && !own.NoPostgres) // it is no better for the others being as bad
}

func (r Record) unfit(grade Grade, why string) Record {
	if r.Grade == Fit {
		r.Probation = min(max(2*r.Probation, probationMin), probationMax)
	}
	r.Grade, r.Why, r.well = grade, why, 0
	return r
}

func (r Record) recover(isWell bool) Record {
	if isWell {
		r.well += Interval
	}
	if r.well >= forgivenAfter {
		r.Probation = 0
	}
	r.Grade = Recovering
	if r.well >= r.Probation {
		r.Grade = Fit
	}
	return r
}
