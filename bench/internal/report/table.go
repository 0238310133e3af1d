package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

// columns are the figures that tables show.
var columns = []struct {
	heading string
	of      func(figures) float64
	text    func(float64) string
}{
	{"writes/s", func(f figures) float64 { return f.WritesPerSecond }, grouped},
	{"requests/s", func(f figures) float64 { return f.RequestsPerSecond }, grouped},
	{"CPU µs/write", func(f figures) float64 { return f.ProcessorMicroseconds }, hundredths},
	{"p50 ms", func(f figures) float64 { return f.Latency.P50 }, hundredths},
	{"p90 ms", func(f figures) float64 { return f.Latency.P90 }, hundredths},
	{"p99 ms", func(f figures) float64 { return f.Latency.P99 }, hundredths},
	{"p99.9 ms", func(f figures) float64 { return f.Latency.P999 }, hundredths},
	{"max ms", func(f figures) float64 { return f.Latency.Max }, hundredths},
}

// heading of a table of figures.
func heading(first string) []string {
	row := []string{first}
	for _, c := range columns {
		row = append(row, c.heading)
	}
	return row
}

// row of the medians of some runs.
func (m measured) row() []string {
	row := []string{m.Name}
	for _, c := range columns {
		row = append(row, c.text(m.median(c.of)))
	}
	return row
}

// ratios is a row of the medians of the ratios of each run to the same run of another.
func (m measured) ratios(to measured) []string {
	row := []string{m.Name + " / " + to.Name}
	for _, c := range columns {
		row = append(row, m.ratio(to, c.of))
	}
	return row
}

func (m measured) ratio(to measured, of func(figures) float64) string {
	var all []float64
	for i := range min(len(m.Runs), len(to.Runs)) {
		if divisor := of(to.Runs[i]); divisor > 0 {
			all = append(all, of(m.Runs[i])/divisor)
		}
	}
	return fmt.Sprintf("%.3f", median(all))
}

// printTable writes rows as a table in Markdown; the first is its heading, and the first
// column is text.
func printTable(out io.Writer, rows [][]string) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len([]rune(cell)))
		}
	}
	rule := make([]string, len(widths))
	for i, width := range widths {
		rule[i] = strings.Repeat("-", width+1) + ":"
	}
	rule[0] = strings.Repeat("-", widths[0]+2)
	fmt.Fprintln(out)
	for i, row := range rows {
		fmt.Fprintf(out, "| %-*s ", widths[0], row[0])
		for column, cell := range row[1:] {
			fmt.Fprintf(out, "| %*s ", widths[column+1], cell)
		}
		fmt.Fprintln(out, "|")
		if i == 0 {
			fmt.Fprintf(out, "|%s|\n", strings.Join(rule, "|"))
		}
	}
}

// printTrouble lists what was not sent or not acknowledged, by kind.
func printTrouble(out io.Writer, name string, f figures) {
	if f.NotSent > 0 {
		fmt.Fprintf(out, "\n%s: %s × due, but not sent until the end: every connection was waiting for a reply\n", name, grouped(float64(f.NotSent)))
	}
	for _, kind := range slices.Sorted(maps.Keys(f.Trouble)) {
		trouble := f.Trouble[kind]
		fmt.Fprintf(out, "\n%s: %d × %s: %s\n", name, trouble.Count, kind, trouble.Example)
	}
}

func (r results) printTrouble(out io.Writer) {
	for _, m := range r {
		for i, f := range m.Runs {
			printTrouble(out, fmt.Sprintf("run %d, %s", i+1, m.Name), f)
		}
	}
}

// writeJSON writes a report to a file; "": it writes none.
func writeJSON(path string, r report) error {
	if path == "" {
		return nil
	}
	document, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the figures: %w", err)
	}
	return writeFile(path, append(document, '\n'))
}

func writeFile(path string, text []byte) error {
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return fmt.Errorf("writing the figures: %w", err)
	}
	return nil
}

// grouped writes a number, rounded, with commas: 1,234,567.
func grouped(number float64) string {
	text := strconv.FormatFloat(number, 'f', 0, 64)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func hundredths(number float64) string { return strconv.FormatFloat(number, 'f', 2, 64) }
