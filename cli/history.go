package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
)

func historyCommand() *cobra.Command {
	var prefix, format string
	r := read("history [SEGMENT]", "print the past counts of a segment, or of all segments as CSV, one for each tick (daily by default)",
		func(ctx context.Context, r *reading, segment []string) (any, error) {
			if len(segment) == 0 {
				return nil, printAllHistory(ctx, r, prefix, format)
			}
			if r.Flags().Changed("prefix") || r.Flags().Changed("format") {
				return nil, wrongUsage("--prefix and --format are for the history of many segments: leave out the segment")
			}
			history, err := r.headcount.History(ctx, segment[0], r.options...)
			return showTicks(history), err
		})
	r.Long = r.Short + "\n\nWithout a segment, there is a row for each tick and each segment that had members then, oldest first.\n" +
		"If the history breaks off, the command fails, so check its exit status before you use the file."
	r.Example = "  headcount history sports --from 30d\n  headcount history --prefix intent: > history.csv"
	r.Flags().StringVar(&prefix, "prefix", "", "print only the titles that begin with this `text`")
	r.Flags().StringVar(&format, "format", "", formatUsage+" (default: csv)")
	return withPeriod(r)
}

func printAllHistory(ctx context.Context, r *reading, prefix, format string) error {
	f, err := downloadFormat(format, r.asJSON)
	if err != nil {
		return err
	}
	if strings.HasSuffix(prefix, "*") {
		warn(r.Command, "--prefix takes the star as part of the titles: for a category, leave it out")
	}
	file, err := r.headcount.DownloadHistory(ctx, cmp.Or(f, client.CSV), append(r.options, client.Prefix(prefix))...)
	if err != nil {
		return err
	}
	return printFile(dataOut(r.Command), file)
}

func showTicks(history client.Points) string {
	rows := []string{"TICK\tUSERS"}
	hasNotes := slices.ContainsFunc(history.Points, func(p client.Point) bool { return notesOf(p) != nil })
	if hasNotes {
		rows[0] += "\tNOTE"
	}
	for _, p := range history.Points {
		row := fmt.Sprintf("%s\t%d", showTime(p.At), p.UsersCount)
		if hasNotes {
			row += "\t" + strings.Join(notesOf(p), "; ")
		}
		rows = append(rows, row)
	}
	return aligned(rows)
}

// notesOf returns what a reader of any history must know of a point.
func notesOf(p client.Point) []string {
	if p.CountedAt == 0 {
		return nil
	}
	return []string{"late: counted at " + showTime(p.CountedAt)}
}

// withPeriod defines the flags of a history.
func withPeriod(r *reading) *cobra.Command {
	r.instantOption("from", "leave out the ticks before this `instant`", ago, client.From)
	r.instantOption("to", "leave out the ticks after this `instant`", ago, client.To)
	return r.Command
}
