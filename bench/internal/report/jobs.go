package report

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"headcount/bench/internal/drive"
)

// Jobs is what the jobs of a command did, in one table for each subject.
type Jobs struct {
	About  string      `json:"about"`
	Tables []*JobTable `json:"tables"`
	Memory []Footprint `json:"memory,omitempty"`
	Facts  []fact      `json:"facts,omitempty"`
	Errors []string    `json:"errors,omitempty"` // that ended a part early
	Missed []string    `json:"missed,omitempty"` // the names of the facts that should be zero, and are not

	Progress io.Writer `json:"-"` // is told each result at once
}

// Footprint is the memory of a store that has just been filled, in bytes per membership and replica.
type Footprint struct {
	Name     string  `json:"name"`
	Used     float64 `json:"used"`   // by the nodes' metric headcount_shard_used_bytes
	Mapped   float64 `json:"mapped"` // by headcount_shard_mapped_bytes
	Resident float64 `json:"resident"`
}

// fact is a figure that stands alone. Its name ends with its unit.
type fact struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// JobTable is the results of the jobs of one subject.
type JobTable struct {
	Subject string  `json:"subject"`
	Results Results `json:"results"`

	bases map[string]string // by name: see [drive.Job.Base]
}

// Table returns the table of a subject, which it adds if there is none.
func (r *Jobs) Table(subject string) *JobTable {
	if at := slices.IndexFunc(r.Tables, func(t *JobTable) bool { return t.Subject == subject }); at >= 0 {
		return r.Tables[at]
	}
	r.Tables = append(r.Tables, &JobTable{Subject: subject, bases: map[string]string{}})
	return r.Tables[len(r.Tables)-1]
}

// Measure runs the turns one after the other, so many times, and adds their figures to the table of the subject.
func (r *Jobs) Measure(ctx context.Context, subject string, runs int, long time.Duration, turns ...drive.Turn) {
	turns = slices.Clone(turns)
	for number := range runs {
		for _, t := range turns {
			if ctx.Err() != nil {
				return
			}
			for i, f := range t.Run(ctx, long, number) {
				r.Add(subject, t[i], f)
				if t[i].Finish != nil {
					r.Note(t[i].Finish(ctx))
				}
			}
		}
		slices.Reverse(turns) // or a machine that gets slower or faster would favour one of them
	}
}

// Add adds the figures of one turn to the table of the subject.
func (r *Jobs) Add(subject string, j drive.Job, f drive.Figures) {
	table := r.Table(subject)
	table.Results.Add(j.Name, f)
	table.bases[j.Name] = j.Base
	fmt.Fprintf(r.Progress, "%s: %s: %s in %.1f s, %s/s, CPU %.2f µs each, p50 %.2f ms, p99 %.2f ms\n", subject, j.Name,
		Grouped(float64(f.Acknowledged)), f.Seconds, Grouped(f.WritesPerSecond), f.ProcessorMicroseconds, f.Latency.P50, f.Latency.P99)
	PrintTrouble(r.Progress, j.Name, f)
}

// State adds a fact.
func (r *Jobs) State(name string, value float64) {
	f := fact{name, value}
	r.Facts = append(r.Facts, f)
	fmt.Fprintf(r.Progress, "%s: %s\n", name, f.text())
}

// WantNone states how often something has happened that must not, and fails the run if it has.
func (r *Jobs) WantNone(name string, count uint64) {
	if r.State(name, float64(count)); count > 0 {
		r.Missed = append(r.Missed, name)
	}
}

func (f fact) text() string {
	if f.Value >= 100 || f.Value == math.Trunc(f.Value) {
		return Grouped(f.Value)
	}
	return Hundredths(f.Value)
}

// Note records why a part has ended early, if it has. What is measured so far stays, and the other parts still run.
func (r *Jobs) Note(err error) {
	if err != nil {
		r.Errors = append(r.Errors, err.Error())
		fmt.Fprintln(r.Progress, "bench:", err)
	}
}

// Failure implements [Report].
func (r *Jobs) Failure() string {
	if len(r.Errors) > 0 {
		return "not all was measured, or a check failed"
	}
	if slices.ContainsFunc(r.Tables, func(t *JobTable) bool { return t.Results.Failure() != "" }) {
		return "answers were wrong, requests failed in ways they must not, or none of a turn was answered"
	}
	if len(r.Missed) > 0 {
		return "these should be zero: " + strings.Join(r.Missed, "; ")
	}
	return ""
}

// Print implements [Report].
func (r *Jobs) Print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	if len(r.Memory) > 0 {
		rows := [][]string{{"bytes per membership and replica", "in use", "mapped", "resident"}}
		for _, m := range r.Memory {
			rows = append(rows, []string{m.Name, Hundredths(m.Used), Hundredths(m.Mapped), Hundredths(m.Resident)})
		}
		PrintTable(out, rows)
	}
	for _, t := range r.Tables {
		t.print(out)
	}
	if len(r.Facts) > 0 {
		rows := [][]string{{"measurement", "result"}}
		for _, f := range r.Facts {
			rows = append(rows, []string{f.Name, f.text()})
		}
		PrintTable(out, rows)
	}
	for _, text := range r.Errors {
		fmt.Fprintf(out, "\nended early: %s\n", text)
	}
}

// print writes the medians of the turns, the requests of all turns that were done and refused, and then the ratios.
func (t *JobTable) print(out io.Writer) {
	top := append(Heading(t.Subject), "done", "refused")
	top[1], top[3] = "done/s", "CPU µs each" // not all of them are writes
	rows := [][]string{top}
	for _, m := range t.Results {
		var done, refused uint64
		for _, f := range m.Runs {
			done, refused = done+f.Acknowledged, refused+f.Replies["503"]
		}
		rows = append(rows, append(m.Row(), Grouped(float64(done)), strconv.FormatUint(refused, 10)))
	}
	for _, m := range t.Results {
		if base := t.Results.Find(t.bases[m.Name]); base != nil && base.Name != m.Name {
			rows = append(rows, append(m.Ratios(*base), "", ""))
		}
	}
	PrintTable(out, rows)
	t.Results.PrintTrouble(out)
}
