// Package display formats the reports of the commands: counted nouns, tables, and a progress bar.
package display

import (
	"fmt"
	"io"
	"text/tabwriter"

	"headcount/internal/printable"
)

// Counted returns "1 row" or "2 rows".
func Counted[N int | int64 | uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Table writes an empty line, the header and the rows, with aligned columns.
func Table(out io.Writer, head string, rows func(row func(cells ...any))) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\n%s\n", head)
	rows(func(cells ...any) {
		for i, cell := range cells {
			if i > 0 {
				fmt.Fprint(w, "\t")
			}
			fmt.Fprint(w, printable.Line(fmt.Sprint(cell)))
		}
		fmt.Fprintln(w)
	})
	w.Flush()
}
