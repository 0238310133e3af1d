package main

import (
	"fmt"
	"io"
	"strings"
)

// loadReport is all runs of a load, by what was measured.
type loadReport struct {
	About     string              `json:"about"`
	Results   results             `json:"results"`
	Elections map[string][]uint64 `json:"elections,omitempty"` // during each run, by cluster; none with --url

	compared [2]string   // names: the ratios are of the first to the second
	besides  [][2]string // further ratios, of those that were measured
	page     page
}

// addRun adds what the two sides did in a run; there may be no empty handler.
func (r *loadReport) addRun(name string, cluster, empty *side) {
	for _, s := range []*side{cluster, empty} {
		if s == nil {
			continue
		}
		writes, reads := s.workers.figures()
		writes.Idle = s.idle
		r.Results.add(s.name, writes)
		if reads != nil {
			r.Results.add(s.name+", reads", *reads)
		}
	}
	if cluster.series != nil {
		var other *series
		if empty != nil {
			other = empty.series
		}
		r.page.addRun(name, cluster.series, other)
	}
}

func (r *loadReport) failure() string { return r.Results.failure() }

// print writes all runs, then the medians, and the ratios of what can be compared.
func (r *loadReport) print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	runs := len(r.Results[0].Runs)
	if runs > 1 {
		rows := [][]string{heading("run")}
		for i := range runs {
			for _, m := range r.Results {
				rows = append(rows, measured{fmt.Sprintf("%d %s", i+1, m.Name), m.Runs[i : i+1]}.row())
			}
		}
		printTable(out, rows)
	}
	rows := [][]string{heading(fmt.Sprintf("median of %d", runs))}
	for _, m := range r.Results {
		rows = append(rows, m.row())
	}
	for _, names := range append([][2]string{r.compared}, r.besides...) {
		if one, other := r.Results.find(names[0]), r.Results.find(names[1]); one != nil && other != nil {
			rows = append(rows, one.ratios(*other))
		}
	}
	printTable(out, rows)
	for _, m := range r.Results {
		if elections := r.Elections[m.Name]; elections != nil {
			fmt.Fprintf(out, "\n%s: elections in each run: %s\n", m.Name, strings.Trim(fmt.Sprint(elections), "[]"))
		}
	}
	r.printRest(out)
	r.Results.printTrouble(out)
}
