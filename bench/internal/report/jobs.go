package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// jobsReport is what the jobs of a command did, in one table for each subject.
type jobsReport struct {
	About  string      `json:"about"`
	Tables []*jobTable `json:"tables"`
	Memory []footprint `json:"memory,omitempty"`
	Facts  []fact      `json:"facts,omitempty"`
	Errors []string    `json:"errors,omitempty"` // that ended a part early
	Missed []string    `json:"missed,omitempty"` // the names of the facts that should be zero, and are not

	progress io.Writer // is told each result at once
}

// fact is a figure that stands alone. Its name ends with its unit.
type fact struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

type jobTable struct {
	Subject string  `json:"subject"`
	Results results `json:"results"`

	bases map[string]string // by name: see [job.base]
}

// table returns the table of a subject, which it adds if there is none.
func (r *jobsReport) table(subject string) *jobTable {
	if at := slices.IndexFunc(r.Tables, func(t *jobTable) bool { return t.Subject == subject }); at >= 0 {
		return r.Tables[at]
	}
	r.Tables = append(r.Tables, &jobTable{Subject: subject, bases: map[string]string{}})
	return r.Tables[len(r.Tables)-1]
}

// measure runs the turns one after the other, so many times, and adds their figures to the table of the subject.
func (r *jobsReport) measure(ctx context.Context, subject string, runs int, long time.Duration, turns ...turn) {
	turns = slices.Clone(turns)
	for number := range runs {
		for _, t := range turns {
			if ctx.Err() != nil {
				return
			}
			for i, f := range t.run(ctx, long, number) {
				r.add(subject, t[i], f)
				if t[i].finish != nil {
					r.note(t[i].finish(ctx))
				}
			}
		}
		slices.Reverse(turns) // or a machine that gets slower or faster would favour one of them
	}
}

func (r *jobsReport) add(subject string, j job, f figures) {
	table := r.table(subject)
	table.Results.add(j.name, f)
	table.bases[j.name] = j.base
	fmt.Fprintf(r.progress, "%s: %s: %s in %.1f s, %s/s, CPU %.2f µs each, p50 %.2f ms, p99 %.2f ms\n", subject, j.name,
		grouped(float64(f.Acknowledged)), f.Seconds, grouped(f.WritesPerSecond), f.ProcessorMicroseconds, f.Latency.P50, f.Latency.P99)
	printTrouble(r.progress, j.name, f)
}

func (r *jobsReport) state(name string, value float64) {
	f := fact{name, value}
	r.Facts = append(r.Facts, f)
	fmt.Fprintf(r.progress, "%s: %s\n", name, f.text())
}

// wantNone states how often something has happened that must not, and fails the run if it has.
func (r *jobsReport) wantNone(name string, count uint64) {
	if r.state(name, float64(count)); count > 0 {
		r.Missed = append(r.Missed, name)
	}
}

func (f fact) text() string {
	if f.Value >= 100 || f.Value == math.Trunc(f.Value) {
		return grouped(f.Value)
	}
	return hundredths(f.Value)
}

// note records why a part has ended early, if it has. What is measured so far stays, and the other parts still run.
func (r *jobsReport) note(err error) {
	if err != nil {
		r.Errors = append(r.Errors, err.Error())
		fmt.Fprintln(r.progress, "bench:", err)
	}
}

func (r *jobsReport) failure() string {
	if len(r.Errors) > 0 {
		return "not all was measured, or a check failed"
	}
	if slices.ContainsFunc(r.Tables, func(t *jobTable) bool { return t.Results.failure() != "" }) {
		return "answers were wrong, requests failed in ways they must not, or none of a turn was answered"
	}
	if len(r.Missed) > 0 {
		return "these should be zero: " + strings.Join(r.Missed, "; ")
	}
	return ""
}

func (r *jobsReport) print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	if len(r.Memory) > 0 {
		rows := [][]string{{"bytes per membership and replica", "in use", "mapped", "resident"}}
		for _, m := range r.Memory {
			rows = append(rows, []string{m.Name, hundredths(m.Used), hundredths(m.Mapped), hundredths(m.Resident)})
		}
		printTable(out, rows)
	}
	for _, t := range r.Tables {
		t.print(out)
	}
	if len(r.Facts) > 0 {
		rows := [][]string{{"measurement", "result"}}
		for _, f := range r.Facts {
			rows = append(rows, []string{f.Name, f.text()})
		}
		printTable(out, rows)
	}
	for _, text := range r.Errors {
		fmt.Fprintf(out, "\nended early: %s\n", text)
	}
}

// print writes the medians of the turns, the requests of all turns that were done and refused, and then the ratios.
func (t *jobTable) print(out io.Writer) {
	top := append(heading(t.Subject), "done", "refused")
	top[1], top[3] = "done/s", "CPU µs each" // not all of them are writes
	rows := [][]string{top}
	for _, m := range t.Results {
		var done, refused uint64
		for _, f := range m.Runs {
			done, refused = done+f.Acknowledged, refused+f.Replies["503"]
		}
		rows = append(rows, append(m.row(), grouped(float64(done)), strconv.FormatUint(refused, 10)))
	}
	for _, m := range t.Results {
		if base := t.Results.find(t.bases[m.Name]); base != nil && base.Name != m.Name {
			rows = append(rows, append(m.ratios(*base), "", ""))
		}
	}
	printTable(out, rows)
	t.Results.printTrouble(out)
}
