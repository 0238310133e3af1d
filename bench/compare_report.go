package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strconv"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// compareReport is what the peers did.
type compareReport struct {
	About   string            `json:"about"`
	BulkOf  int               `json:"bulkOf"` // records
	Single  report.Results    `json:"single"`
	Bulk    report.Results    `json:"bulk"`
	Held    []held            `json:"held"`
	LeftOut map[string]string `json:"leftOut"` // peers, and what would have to be installed
}

// held is what it takes a peer to hold the memberships, before the measurement of the first run.
type held struct {
	Name               string  `json:"name"`
	Durability         string  `json:"durability"`
	Copies             int     `json:"copies"`      // of every membership
	MemoryBytes        float64 `json:"memoryBytes"` // of all processes
	BytesPerMembership float64 `json:"bytesPerMembership"`
}

func (r *compareReport) Failure() string { return cmp.Or(r.Single.Failure(), r.Bulk.Failure()) }

func newCompareReport(c *compareCommand) *compareReport {
	return &compareReport{
		About: fmt.Sprintf("%d connections, %s memberships held, %d segments, %s each, %d processors, %s/%s",
			c.connections, report.Grouped(float64(c.held)), c.segments, c.duration, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH),
		BulkOf: c.bulk, LeftOut: map[string]string{},
	}
}

// Print writes what a person reads: tables in Markdown.
func (r *compareReport) Print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	printRates(out, r.Single, "single writes")
	printRates(out, r.Bulk, fmt.Sprintf("%d writes a request", r.BulkOf))
	rows := [][]string{{"", "an acknowledged write is", "copies", "bytes/membership, all copies", "MiB in all"}}
	for _, h := range r.Held {
		rows = append(rows, []string{h.Name, h.Durability, strconv.Itoa(h.Copies), report.Grouped(h.BytesPerMembership), report.Grouped(h.MemoryBytes / (1 << 20))})
	}
	report.PrintTable(out, rows)
	for _, name := range slices.Sorted(maps.Keys(r.LeftOut)) {
		fmt.Fprintf(out, "\n%s is left out: it needs %s.\n", name, r.LeftOut[name])
	}
	slices.Concat(r.Single, r.Bulk).PrintTrouble(out)
}

// printRates writes a table of one kind of request, with the ratio to Headcount.
func printRates(out io.Writer, r report.Results, what string) {
	rate := func(f drive.Figures) float64 { return f.WritesPerSecond }
	rows := [][]string{append(report.Heading(what), "of Headcount's")}
	for _, m := range r {
		ratio := ""
		if headcount := r.Find("headcount"); headcount != nil {
			ratio = report.Hundredths(m.Median(rate) / headcount.Median(rate))
		}
		rows = append(rows, append(m.Row(), ratio))
	}
	report.PrintTable(out, rows)
}
