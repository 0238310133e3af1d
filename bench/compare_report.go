package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strconv"
)

// compareReport is what the peers did.
type compareReport struct {
	About   string            `json:"about"`
	BulkOf  int               `json:"bulkOf"` // records
	Single  results           `json:"single"`
	Bulk    results           `json:"bulk"`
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

func (r *compareReport) failure() string { return cmp.Or(r.Single.failure(), r.Bulk.failure()) }

func newCompareReport(c *compareCommand) *compareReport {
	return &compareReport{
		About: fmt.Sprintf("%d connections, %s memberships held, %d segments, %s each, %d processors, %s/%s",
			c.connections, grouped(float64(c.held)), c.segments, c.duration, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH),
		BulkOf: c.bulk, LeftOut: map[string]string{},
	}
}

// print writes what a person reads: tables in Markdown.
func (r *compareReport) print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	r.Single.printRates(out, "single writes")
	r.Bulk.printRates(out, fmt.Sprintf("%d writes a request", r.BulkOf))
	rows := [][]string{{"", "an acknowledged write is", "copies", "bytes/membership, all copies", "MiB in all"}}
	for _, h := range r.Held {
		rows = append(rows, []string{h.Name, h.Durability, strconv.Itoa(h.Copies), grouped(h.BytesPerMembership), grouped(h.MemoryBytes / (1 << 20))})
	}
	printTable(out, rows)
	for _, name := range slices.Sorted(maps.Keys(r.LeftOut)) {
		fmt.Fprintf(out, "\n%s is left out: it needs %s.\n", name, r.LeftOut[name])
	}
	slices.Concat(r.Single, r.Bulk).printTrouble(out)
}

// printRates writes a table of one kind of request, with the ratio to Headcount.
func (r results) printRates(out io.Writer, what string) {
	rate := func(f figures) float64 { return f.WritesPerSecond }
	rows := [][]string{append(heading(what), "of Headcount's")}
	for _, m := range r {
		ratio := ""
		if headcount := r.find("headcount"); headcount != nil {
			ratio = hundredths(m.median(rate) / headcount.median(rate))
		}
		rows = append(rows, append(m.row(), ratio))
	}
	printTable(out, rows)
}

// writeMarkdown writes a report's tables to a file; "": it writes none.
func writeMarkdown(path string, r report) error {
	if path == "" {
		return nil
	}
	var tables bytes.Buffer
	r.print(&tables)
	return writeFile(path, tables.Bytes())
}
