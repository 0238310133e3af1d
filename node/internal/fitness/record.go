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
	Distant          // from the others ever since it started, which may be intended
	NoPostgres       // which a fellow voter reaches
	Slow
	VerySlow // so that writes fail, or for long
	Unable   // to take any write: it is stopping or silent, or its replica does not apply the log
)

// IsSlow reports whether the grade is [Slow] or [VerySlow]. Such a node slows down everything that waits for it.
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

// Record is a node's present [Grade], with the history that [Record.Next] needs to compute the next grade. The zero value
// describes a fit node.
type Record struct {
	Grade     Grade         // never Drained or Unable, which are not measured
	Why       string        // why the node is unfit, or was last unfit
	Probation time.Duration // for how long it must be well

	cause      cause
	score      int
	wasNear    bool          // to its fellow voters, at any time
	noPostgres time.Duration // for how long only others have reached it
	ill, well  time.Duration
}

// Next returns the record after one more interval. others are the signs of the node's fellow voters that answer.
func (r Record) Next(own Signs, others []Signs) Record {
	s := worstSymptom(own, others)
	r.score = min(max(r.score+s.score(), 0), slowScore)
	r.wasNear = r.wasNear || own.RoundTrip > 0 && own.RoundTrip < roundTripFloor
	r.noPostgres += Interval
	if !own.NoPostgres || !slices.ContainsFunc(others, func(s Signs) bool { return !s.NoPostgres }) {
		r.noPostgres = 0
	}

	switch {
	case r.score == slowScore:
		return r.unfit(r.gradeFor(s), s.cause, s.text)
	case r.score > 0 && (r.Grade.IsSlow() || r.Grade == Distant):
		return r
	case r.noPostgres >= noPostgresAfter:
		return r.unfit(NoPostgres, postgres, "the node cannot use PostgreSQL, although other nodes can")
	}
	// A node is no better for the others having become as bad.
	persists := r.cause == disk && own.Sync >= syncFloor || r.cause == postgres && own.NoPostgres
	return r.recover(s.figure == 0 && !persists)
}

func (s symptom) score() int {
	switch {
	case s.figure >= severeMin:
		return severeScore
	case s.figure > 0:
		return symptomScore
	}
	return wellScore
}

func (r Record) gradeFor(s symptom) Grade {
	switch {
	case s.cause == network && !r.wasNear:
		return Distant
	case s.figure >= severeMin || r.ill > r.Probation:
		return VerySlow
	}
	return Slow
}

func (r Record) unfit(grade Grade, c cause, why string) Record {
	if r.Grade == Fit {
		r.Probation = min(max(2*r.Probation, probationMin), probationMax)
	}
	r.Grade, r.cause, r.Why = grade, c, why
	r.ill, r.well = r.ill+Interval, 0
	return r
}

func (r Record) recover(isWell bool) Record {
	if isWell {
		r.well += Interval
	}
	if r.well >= forgivenAfter {
		r.Probation = 0
	}
	r.Grade, r.ill = Recovering, 0
	if r.well >= r.Probation {
		r.Grade = Fit
	}
	return r
}
