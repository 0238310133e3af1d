package finding

import "time"

// Watch turns what a node sees at single moments into findings with a beginning. It is for one goroutine.
type Watch struct{ watched map[key]watched }

type watched struct {
	began    Moment
	caused   time.Time // when it last had a cause, or began
	uncaused time.Time // when it last had none
	covered  time.Time // when it last had one that had held for causeSteady, or began
}

// Moment is an instant by two clocks.
type Moment struct {
	Unix   int64     // by the cluster's time, which is shown
	Steady time.Time // by this process's monotonic clock, which measures
}

// Look takes all that is wrong now, and returns what has been wrong at every look for its [Kind.After]. The causes of
// [Finding.MayFollow] are looked for in what the cluster has reported. Without one, such a finding waits for causeWithin.
// It also stands alone if its cause has only come and gone for steadyWithin.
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
