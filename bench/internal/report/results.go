// Package report collects the figures of runs, and writes them as tables in Markdown, as JSON, or as a page with charts.
package report

import (
	"io"
	"slices"

	"headcount/bench/internal/drive"
)

// Report is what a command found out.
type Report interface {
	Print(out io.Writer)
	Failure() string // "" where all is well
}

// Measured is what was measured under one name, run by run.
type Measured struct {
	Name string          `json:"name"`
	Runs []drive.Figures `json:"runs"`
}

// Results are all that was measured, by name.
type Results []Measured

// Find returns what was measured under a name; nil: nothing.
func (r Results) Find(name string) *Measured {
	if at := slices.IndexFunc(r, func(m Measured) bool { return m.Name == name }); at >= 0 {
		return &r[at]
	}
	return nil
}

// Add adds a run to what was measured under a name.
func (r *Results) Add(name string, f drive.Figures) {
	if r.Find(name) == nil {
		*r = append(*r, Measured{Name: name})
	}
	m := r.Find(name)
	m.Runs = append(m.Runs, f)
}

// Failure says why some run is not good, or "".
func (r Results) Failure() string {
	for _, m := range r {
		if slices.ContainsFunc(m.Runs, func(f drive.Figures) bool { return !f.Good() }) {
			return "writes failed in ways they must not, or none was acknowledged"
		}
	}
	return ""
}

// Median of a figure over the runs.
func (m Measured) Median(of func(drive.Figures) float64) float64 {
	var numbers []float64
	for _, f := range m.Runs {
		numbers = append(numbers, of(f))
	}
	return Median(numbers)
}

// Median of some numbers; 0 of none.
func Median(numbers []float64) float64 {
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
