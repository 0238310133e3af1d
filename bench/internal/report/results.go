// Package report collects the figures of runs, and writes them as tables in Markdown, as JSON, or as a page with charts.
package main

// measured is what was measured under one name, run by run.
type measured struct {
	Name string    `json:"name"`
	Runs []figures `json:"runs"`
}

// results are all that was measured, by name.
type results []measured

// find returns what was measured under a name; nil: nothing.
func (r results) find(name string) *measured {
	if at := slices.IndexFunc(r, func(m measured) bool { return m.Name == name }); at >= 0 {
		return &r[at]
	}
	return nil
}

// add adds a run to what was measured under a name.
func (r *results) add(name string, f figures) {
	if r.find(name) == nil {
		*r = append(*r, measured{Name: name})
	}
	m := r.find(name)
	m.Runs = append(m.Runs, f)
}

func (r results) failure() string {
	for _, m := range r {
		if slices.ContainsFunc(m.Runs, func(f figures) bool { return !f.good() }) {
			return "writes failed in ways they must not, or none was acknowledged"
		}
	}
	return ""
}

// median of a figure over the runs.
func (m measured) median(of func(figures) float64) float64 {
	var numbers []float64
	for _, f := range m.Runs {
		numbers = append(numbers, of(f))
	}
	return median(numbers)
}

// median of some numbers; 0 of none.
func median(numbers []float64) float64 {
	if len(numbers) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(numbers))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}
