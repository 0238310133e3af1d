package finding

import "time"

// Watch turns what a node sees at single moments into findings with a beginning. It is for one goroutine.
type Watch struct{ began map[key]Moment }

// Moment is an instant by two clocks.
type Moment struct {
	Unix   int64     // by the cluster's time, which is shown
	Steady time.Time // by this process's monotonic clock, which measures
}

// Look takes all that is wrong now, and returns what has been wrong at every look for its [Kind.After].
func (w *Watch) Look(seen []Finding, now Moment) (lasted []Finding) {
	began := make(map[key]Moment)
	for _, f := range Merge(seen) {
		first, known := w.began[f.key()]
		if !known {
			first = now
		}
		if began[f.key()] = first; now.Steady.Sub(first.Steady) >= f.Code.Kind().After {
			f.Since = first.Unix
			lasted = append(lasted, f)
		}
	}
	w.began = began
	return lasted
}
