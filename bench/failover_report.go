package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// failoverReport is what the faults did, kind by kind.
type failoverReport struct {
	Rate        float64           `json:"rate"` // writes/s that were due
	Connections int               `json:"connections"`
	Kinds       []failoverFigures `json:"kinds"`
	SlowDisks   []slowDiskFigures `json:"slowDisks,omitempty"`
}

// failoverFigures are the results for one kind of fault. Latencies are from when a write was due until
// it was acknowledged, and trouble is counted for each attempt.
type failoverFigures struct {
	drive.Figures
	Kind             string    `json:"kind"`
	GapsMilliseconds []float64 `json:"gapsMilliseconds"` // without an acknowledgement, after each fault
	Sent             uint64    `json:"sent"`             // writes, each repeated until it was acknowledged
	Counted          uint64    `json:"counted"`          // users that the cluster has
}

// lost is how many acknowledged writes the cluster does not have.
func (f failoverFigures) lost() uint64 { return f.Acknowledged - min(f.Acknowledged, f.Counted) }

// good reports whether all that was acknowledged is there, and nothing that was not sent.
func (f failoverFigures) good() bool {
	return f.lost() == 0 && f.Counted <= f.Sent && f.Acknowledged > 0
}

func (r *failoverReport) Failure() string {
	if slices.ContainsFunc(r.Kinds, func(f failoverFigures) bool { return !f.good() }) {
		return "acknowledged writes are lost, or the cluster has more than was sent"
	}
	return ""
}

// Print writes what a person reads.
func (r *failoverReport) Print(out io.Writer) {
	if len(r.Kinds) > 0 {
		r.printSignals(out)
	}
	if len(r.SlowDisks) > 0 {
		printSlowDisks(out, r.SlowDisks)
	}
}

func (r *failoverReport) printSignals(out io.Writer) {
	fmt.Fprintf(out, "%s writes/s due, %d writers\n", report.Grouped(r.Rate), r.Connections)
	rows := [][]string{{"leader", "times", "gap p50 ms", "p95 ms", "max ms", "sent", "acknowledged", "lost"}}
	latencies := [][]string{report.Heading("from when it was due")}
	for _, f := range r.Kinds {
		gaps := slices.Sorted(slices.Values(f.GapsMilliseconds))
		rows = append(rows, []string{
			f.Kind, strconv.Itoa(len(gaps)), report.Grouped(quantile(gaps, 0.5)), report.Grouped(quantile(gaps, 0.95)), report.Grouped(quantile(gaps, 1)),
			report.Grouped(float64(f.Sent)), report.Grouped(float64(f.Acknowledged)), report.Grouped(float64(f.lost())),
		})
		latencies = append(latencies, report.Measured{Name: f.Kind, Runs: []drive.Figures{f.Figures}}.Row())
	}
	report.PrintTable(out, rows)
	report.PrintTable(out, latencies)
	for _, f := range r.Kinds {
		report.PrintTrouble(out, f.Kind+", repeated", f.Figures)
	}
}

// quantile of sorted numbers: the smallest of them that so large a part does not exceed.
func quantile(sorted []float64, part float64) float64 {
	for i, number := range sorted {
		if float64(i+1) >= part*float64(len(sorted)) {
			return number
		}
	}
	return 0
}
