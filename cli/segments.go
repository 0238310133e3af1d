package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"headcount/client"
)

const atUsage = "predict the count at this later `instant`, assuming that no membership is added or renewed"

func countCommand() *cobra.Command {
	var prefix, after string
	var limit int
	var later bool
	r := read("count [SEGMENT]", "print how many users are in one segment, or in every segment",
		func(ctx context.Context, r *reading, segment []string) (any, error) {
			for flag, option := range map[string]client.ReadOption{"prefix": client.Prefix(prefix), "after": client.After(after), "limit": client.Limit(limit)} {
				switch {
				case !r.Flags().Changed(flag):
				case len(segment) > 0:
					return nil, wrongUsage("--prefix, --after and --limit are for the list of segments: leave out the segment")
				default:
					r.add(option)
				}
			}
			switch err := checkLimit(r.Command, limit); {
			case err != nil:
				return nil, err
			case len(segment) > 0 && later:
				counted, err := r.headcount.Audience(ctx, client.Quote(segment[0]), r.options...)
				return counted.UsersCount, err
			case len(segment) > 0:
				return r.headcount.Count(ctx, segment[0], r.options...)
			}
			counts, err := r.headcount.Counts(ctx, r.options...)
			return aligned(countRows(counts)), err
		})
	r.Flags().StringVar(&prefix, "prefix", "", "list by title, and only the titles that begin with this `text`")
	r.Flags().StringVar(&after, "after", "", "list by title, from after this `title`")
	r.Flags().IntVar(&limit, "limit", 0, "list only this many segments: the largest, or the first by title")
	instantFlag(r.Command, "at", atUsage, ahead, func(at client.UnixSeconds) {
		later = true
		r.add(client.AsOf(at))
	})
	return r.Command
}

func countRows(counts []client.SegmentCount) []string {
	rows := []string{"SEGMENT\tUSERS"}
	for _, c := range counts {
		rows = append(rows, fmt.Sprintf("%s\t%d", c.Title, c.UsersCount))
	}
	return rows
}

func segmentsCommand() *cobra.Command {
	var q client.SegmentsQuery
	var format string
	r := read("segments", "search and sort the segments, with their counts and trends",
		func(ctx context.Context, r *reading, _ []string) (any, error) {
			switch err := checkLimit(r.Command, q.Limit); {
			case err != nil:
				return nil, err
			case format != "" && (format != "csv" || r.asJSON):
				return nil, wrongUsage("--format %q: give either --format csv or --json", format)
			case q.Since != 0 && q.CountsOnly:
				return nil, wrongUsage("--counts leaves out the change: give either --counts or --since")
			case format != "":
				file, err := r.headcount.DownloadSegments(ctx, q, r.options...)
				if err != nil {
					return nil, err
				}
				return nil, printFile(dataOut(r.Command), file)
			}
			page, err := r.headcount.Segments(ctx, q, r.options...)
			if page.FiguresMissing != "" {
				warn(r.Command, "CHANGE and EXPIRING are not available: "+page.FiguresMissing)
			}
			change := "CHANGE"
			if page.Since != 0 {
				change += " SINCE " + showTime(page.Since)
			}
			if tick := lateTickOf(page); tick != 0 {
				warn(r.Command, "CHANGE refers to the tick of "+showTime(tick)+", which was counted late")
			}
			if next := q.Offset + len(page.Segments); next < page.Matches {
				r.PrintErrf("%s: %d more follow: give --offset %d, or a greater --limit\n", r.CommandPath(), page.Matches-next, next)
			}
			rows := []string{"SEGMENT\tUSERS\t" + change + "\tEXPIRING"}
			for _, s := range page.Segments {
				rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s", s.Title, s.UsersCount, figure("%+d", s.Change), figure("%d", s.Expiring)))
			}
			return aligned(rows), err
		})
	r.Long = r.Short + "\n\nCHANGE is how much the count has changed since it was last recorded in the history, which happens daily by default.\n" +
		"EXPIRING is how many memberships expire within a week. A dash means that the number is not known.\n\n" +
		"With --since, CHANGE counts from the last record at or before that time, and segments that have ended since then are listed with 0 users.\n" +
		"The command fails if the history does not reach back so far."
	r.Example = "  headcount segments --search sport --sort expiring\n  headcount segments --since 7d --sort change\n  headcount segments --format csv > segments.csv"
	f := r.Flags()
	f.StringVar(&q.Search, "search", "", "print only the titles that contain this `text`, ignoring case")
	f.StringVar(&q.Sort, "sort", "", "`column` to sort by: users, title, change or expiring, or match for the best matches of --search (default: users)")
	f.StringVar(&q.Order, "order", "", "`direction`: asc or desc (default: desc for numbers)")
	f.IntVar(&q.Offset, "offset", 0, "skip this many segments")
	f.IntVar(&q.Limit, "limit", 0, "print only this many segments: at most 1,000, except with --format csv (default: 50, or all with --format csv)")
	f.BoolVar(&q.CountsOnly, "counts", false, "print only the counts, which is faster")
	f.StringVar(&format, "format", "", "`csv`: write a file for spreadsheets")
	instantFlag(r.Command, "since", "give the change since this `instant`", ago, func(at client.UnixSeconds) { q.Since = max(at, 1) })
	return r.Command
}

// lateTickOf returns the tick that the changes of a page refer to if it was counted late, and otherwise 0.
func lateTickOf(page client.SegmentPage) client.UnixSeconds {
	if page.SinceCountedAt != 0 {
		return page.Since
	}
	if n := len(page.Ticks); page.Since == 0 && n > 0 && slices.Contains(page.LateTicks, page.Ticks[n-1]) {
		return page.Ticks[n-1]
	}
	return 0
}

// figure shows a number that may be unknown.
func figure[N int64 | uint64](format string, n *N) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprintf(format, *n)
}

func forecastCommand() *cobra.Command {
	var step string
	r := read("forecast SEGMENT", "print how many users a segment will have over the next 14 days, if no membership is added or renewed",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			length, err := lengthOf("--step", step)
			if err != nil {
				return nil, err
			}
			forecast, err := r.headcount.Forecast(ctx, args[0], append(r.options, client.Step(length))...)
			return showForecast(forecast), err
		})
	r.instantOption("until", "end at this `instant`", ahead, client.Until)
	r.Flags().StringVar(&step, "step", "1d", "`length` of time between two rows; at most 1,000 rows are allowed")
	return r.Command
}

func showForecast(p client.Points) string {
	rows := []string{"AT\tUSERS"}
	for _, point := range p.Points {
		rows = append(rows, fmt.Sprintf("%s\t%d", showTime(point.At), point.UsersCount))
	}
	return aligned(rows)
}

func overlapCommand() *cobra.Command {
	return readWithin(audienceTimeout, "overlap SEGMENT SEGMENT...", "print how many users each of 2 to 8 segments has, and how many are in all and in any of them",
		func(ctx context.Context, r *reading, titles []string) (any, error) {
			o, err := r.headcount.Overlap(ctx, titles, r.options...)
			return aligned(append(countRows(o.Segments), fmt.Sprint("\nin all\t", o.Intersection), fmt.Sprint("in any\t", o.Union))), err
		}).Command
}
