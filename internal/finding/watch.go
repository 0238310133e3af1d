package finding

import "time"

// Watch turns a node's momentary observations into findings with a start time. It is not safe for concurrent use.
type Watch struct{ watched map[key]watched }

type watched struct {
	began    Moment
	caused   time.Time // when it last had a cause, or began
	uncaused time.Time // when it last had none
	covered  time.Time // when it last had one that had held for causeSteady, or began
}

// Moment is one instant, as read from both the cluster's clock and the process's monotonic clock.
type Moment struct {
	Unix   int64     // by the cluster's time, which is shown
	Steady time.Time // by this process's monotonic clock, which measures
}

// Look takes the findings that are seen now, and returns those that have been seen in every call for at least their
// [Kind.After]. It looks for the causes given to [Finding.MayFollow] in reported, the findings of the cluster. If no cause
// is there, such a finding is held back for causeWithin. If its cause has been only intermittent for steadyWithin, the
// finding is returned without a cause.
func (w *Watch) Look(seen, reported []Finding, now Moment) (lasted []Finding) {
	all := make(map[key]watched)
	for _, f := range Merge(seen) {
		so, known := w.watched[f.key()]
		if !known {
			so = watched{now, now.Steady, now.Steady, now.Steady}
		}
		explained := f.explained(reported)
		if explained.Cause == "" {
			so.uncaused = now.Steady
		} else if so.caused = now.Steady; now.Steady.Sub(so.uncaused) >= causeSteady {
			so.covered = now.Steady
		}
		all[f.key()] = so
		awaitsCause := false
		if now.Steady.Sub(so.covered) < steadyWithin {
			f = explained
			awaitsCause = f.Cause == "" && f.suspicion.causes != nil && now.Steady.Sub(so.caused) < causeWithin
		}
		if !awaitsCause && now.Steady.Sub(so.began.Steady) >= f.Code.Kind().After {
			f.Since, f.suspicion = so.began.Unix, suspicion{}
			lasted = append(lasted, f)
		}
	}
	w.watched = all
	return lasted
}
