package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"headcount/bench/internal/drive"
)

// columns are the figures that tables show.
var columns = []struct {
	heading string
	of      func(drive.Figures) float64
	text    func(float64) string
}{
	{"writes/s", func(f drive.Figures) float64 { return f.WritesPerSecond }, Grouped},
	{"requests/s", func(f drive.Figures) float64 { return f.RequestsPerSecond }, Grouped},
	{"CPU µs/write", func(f drive.Figures) float64 { return f.ProcessorMicroseconds }, Hundredths},
	{"p50 ms", func(f drive.Figures) float64 { return f.Latency.P50 }, Hundredths},
	{"p90 ms", func(f drive.Figures) float64 { return f.Latency.P90 }, Hundredths},
	{"p99 ms", func(f drive.Figures) float64 { return f.Latency.P99 }, Hundredths},
	{"p99.9 ms", func(f drive.Figures) float64 { return f.Latency.P999 }, Hundredths},
	{"max ms", func(f drive.Figures) float64 { return f.Latency.Max }, Hundredths},
}

// Heading of a table of figures.
func Heading(first string) []string {
	row := []string{first}
	for _, c := range columns {
		row = append(row, c.heading)
	}
	return row
}

// Row of the medians of some runs.
func (m Measured) Row() []string {
	row := []string{m.Name}
	for _, c := range columns {
		row = append(row, c.text(m.Median(c.of)))
	}
	return row
}

// Ratios is a row of the medians of the ratios of each run to the same run of another.
func (m Measured) Ratios(to Measured) []string {
	row := []string{m.Name + " / " + to.Name}
	for _, c := range columns {
		row = append(row, m.Ratio(to, c.of))
	}
	return row
}

// Ratio is one cell of [Measured.Ratios].
func (m Measured) Ratio(to Measured, of func(drive.Figures) float64) string {
	var all []float64
	for i := range min(len(m.Runs), len(to.Runs)) {
		if divisor := of(to.Runs[i]); divisor > 0 {
			all = append(all, of(m.Runs[i])/divisor)
		}
	}
	return fmt.Sprintf("%.3f", Median(all))
}

// PrintTable writes rows as a table in Markdown; the first is its heading, and the first
// column is text.
func PrintTable(out io.Writer, rows [][]string) {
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

// PrintTrouble lists what was not sent or not acknowledged, by kind.
func PrintTrouble(out io.Writer, name string, f drive.Figures) {
	if f.NotSent > 0 {
		fmt.Fprintf(out, "\n%s: %s × due, but not sent until the end: every connection was waiting for a reply\n", name, Grouped(float64(f.NotSent)))
	}
	for _, kind := range slices.Sorted(maps.Keys(f.Trouble)) {
		trouble := f.Trouble[kind]
		fmt.Fprintf(out, "\n%s: %d × %s: %s\n", name, trouble.Count, kind, trouble.Example)
	}
}

// PrintTrouble lists the trouble of each run.
func (r Results) PrintTrouble(out io.Writer) {
	for _, m := range r {
		for i, f := range m.Runs {
			PrintTrouble(out, fmt.Sprintf("run %d, %s", i+1, m.Name), f)
		}
	}
}

// WriteJSON writes a report to a file; "": it writes none.
func WriteJSON(path string, r Report) error {
	if path == "" {
		return nil
	}
	document, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the figures: %w", err)
	}
	return writeFile(path, append(document, '\n'))
}

// WriteMarkdown writes a report's tables to a file; "": it writes none.
func WriteMarkdown(path string, r Report) error {
	if path == "" {
		return nil
	}
	var tables bytes.Buffer
	r.Print(&tables)
	return writeFile(path, tables.Bytes())
}

func writeFile(path string, text []byte) error {
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return fmt.Errorf("writing the figures: %w", err)
	}
	return nil
}

// Grouped writes a number, rounded, with commas: 1,234,567.
func Grouped(number float64) string {
	text := strconv.FormatFloat(number, 'f', 0, 64)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// Hundredths writes a number with two decimals.
func Hundredths(number float64) string { return strconv.FormatFloat(number, 'f', 2, 64) }
