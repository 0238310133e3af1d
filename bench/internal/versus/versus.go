// Package versus times each command beside the plain SQL that does the same job, and each read beside Redis.
//
// # Commands
//
// Each run has new IDs, three new nodes and a new PostgreSQL. That server has the cluster's copy, and in another schema a table with
// the key (id, segment) and an index on the segment, for plain SQL. The jobs of jobs.go run in order, each after a checkpoint. A
// command's time ends when PostgreSQL has its writes. At the end, both tables must have the same members.
//
// With a rate, single writes of other users go on beside each command. Their p99 is measured, and SQL is left out.
//
// # Reads
//
// Users have 20 memberships each, in 5,000 segments. One of three nodes without a copy answers local reads over 32 connections, by turns
// with one Redis that keeps nothing on disk. The figure is the server's processor time for a read.
package versus

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"headcount/bench/internal/report"
	"headcount/bench/local"
)

// Options say what is compared.
type Options struct {
	Nodes    local.Options
	Members  int // of the large list, and the memberships of the reads
	Runs     int
	Seed     uint64
	Names    regexp.Regexp // of the commands that are run
	Duration time.Duration // of a turn of reads

	Rate    float64 // of the writes beside the commands; 0: none
	Against string  // another program, which takes the place of SQL if there is a rate

	Progress io.Writer
}

// Table is one comparison.
type Table struct {
	Heading []string `json:"heading"` // of the names, our figures and theirs
	Rows    []*Row   `json:"rows"`
}

// Row has a figure of each side for each run. Less is better.
type Row struct {
	Name    string    `json:"name"`
	Ours    []float64 `json:"ours"`
	Theirs  []float64 `json:"theirs"`
	PeakMiB float64   `json:"peakMiB,omitempty"` // the most that the command has had resident
}

// row returns the row with a name, which it adds if there is none.
func (t *Table) row(name string) *Row {
	if at := slices.IndexFunc(t.Rows, func(r *Row) bool { return r.Name == name }); at >= 0 {
		return t.Rows[at]
	}
	t.Rows = append(t.Rows, &Row{Name: name})
	return t.Rows[len(t.Rows)-1]
}

// Ratio returns the median of their figure divided by ours within a run, so more is better.
func (r Row) Ratio() float64 {
	var ratios []float64
	for run := range min(len(r.Ours), len(r.Theirs)) {
		ratios = append(ratios, r.Theirs[run]/r.Ours[run])
	}
	return report.Median(ratios)
}

// Report implements [report.Report].
type Report struct {
	About  string   `json:"about"`
	Tables []*Table `json:"tables"`
}

// Failure implements [report.Report]. A comparison that fails has no report.
func (*Report) Failure() string { return "" }

// Print implements [report.Report].
func (r *Report) Print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	for _, t := range r.Tables {
		rows := [][]string{append(slices.Clip(t.Heading), "theirs / ours", "peak MiB")}
		for _, row := range t.Rows {
			peak := ""
			if row.PeakMiB > 0 {
				peak = report.Grouped(row.PeakMiB)
			}
			figures := []string{report.Hundredths(report.Median(row.Ours)), report.Hundredths(report.Median(row.Theirs)), report.Hundredths(row.Ratio())}
			rows = append(rows, slices.Concat([]string{row.Name}, figures, []string{peak}))
		}
		report.PrintTable(out, rows)
	}
}
