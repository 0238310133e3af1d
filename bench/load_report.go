package main

import (
	"fmt"
	"io"
	"strings"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// loadReport is all runs of a load, by what was measured.
type loadReport struct {
	About     string              `json:"about"`
	Results   report.Results      `json:"results"`
	Elections map[string][]uint64 `json:"elections,omitempty"` // during each run, by cluster; none with --url

	compared [2]string   // names: the ratios are of the first to the second
	besides  [][2]string // further ratios, of those that were measured
	page     report.Page
}

// addRun adds what the two sides did in a run; there may be no empty handler.
func (r *loadReport) addRun(name string, cluster, empty *side) {
	for _, s := range []*side{cluster, empty} {
		if s == nil {
			continue
		}
		writes, reads := s.workers.Figures()
		writes.Idle = s.idle
		r.Results.Add(s.name, writes)
		if reads != nil {
			r.Results.Add(s.name+", reads", *reads)
		}
	}
	if cluster.series != nil {
		var other *drive.Series
		if empty != nil {
			other = empty.series
		}
		r.page.AddRun(name, cluster.series, other)
	}
}

func (r *loadReport) Failure() string { return r.Results.Failure() }

// Print writes all runs, then the medians, and the ratios of what can be compared.
func (r *loadReport) Print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	runs := len(r.Results[0].Runs)
	if runs > 1 {
		rows := [][]string{report.Heading("run")}
		for i := range runs {
			for _, m := range r.Results {
				rows = append(rows, report.Measured{Name: fmt.Sprintf("%d %s", i+1, m.Name), Runs: m.Runs[i : i+1]}.Row())
			}
		}
		report.PrintTable(out, rows)
	}
	rows := [][]string{report.Heading(fmt.Sprintf("median of %d", runs))}
	for _, m := range r.Results {
		rows = append(rows, m.Row())
	}
	for _, names := range append([][2]string{r.compared}, r.besides...) {
		if one, other := r.Results.Find(names[0]), r.Results.Find(names[1]); one != nil && other != nil {
			rows = append(rows, one.Ratios(*other))
		}
	}
	report.PrintTable(out, rows)
	for _, m := range r.Results {
		if elections := r.Elections[m.Name]; elections != nil {
			fmt.Fprintf(out, "\n%s: elections in each run: %s\n", m.Name, strings.Trim(fmt.Sprint(elections), "[]"))
		}
	}
	r.printRest(out)
	r.Results.PrintTrouble(out)
}

// printRest writes the medians of the clusters that were measured idle, and their ratios.
func (r *loadReport) printRest(out io.Writer) {
	processor := func(f drive.Figures) float64 { return f.Idle.ProcessorMilliseconds }
	memory := func(f drive.Figures) float64 { return f.Idle.NodeMebibytes }
	rows := [][]string{{"idle", "CPU ms/s", "MiB/node"}}
	for _, m := range r.Results {
		if m.Runs[0].Idle != (drive.Rest{}) {
			rows = append(rows, []string{m.Name, report.Hundredths(m.Median(processor)), report.Hundredths(m.Median(memory))})
		}
	}
	if len(rows) > 2 {
		one, other := *r.Results.Find(r.compared[0]), *r.Results.Find(r.compared[1])
		rows = append(rows, []string{one.Name + " / " + other.Name, one.Ratio(other, processor), one.Ratio(other, memory)})
	}
	if len(rows) > 1 {
		report.PrintTable(out, rows)
	}
}
