package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
)

func watchCommand() *cobra.Command {
	return ask("watch SEGMENT", "start recording who enters and leaves a segment, for headcount changes and webhooks", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			_, err := headcount.Watch(ctx, args[0])
			return "watched", err
		})
}

func unwatchCommand() *cobra.Command {
	return ask("unwatch SEGMENT", "stop recording who enters and leaves a segment", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			all, err := headcount.Watches(ctx, client.Linearizable()) // the token may lack the role read
			if err == nil && !isWatched(all, args[0]) {
				return "was not watched", headcount.Unwatch(ctx, args[0])
			}
			return "unwatched", headcount.Unwatch(ctx, args[0])
		})
}

func watchesCommand() *cobra.Command {
	return read("watches [SEGMENT]", "print the watched segments, or how many users entered and left SEGMENT on each day (UTC)",
		func(ctx context.Context, r *reading, segment []string) (any, error) {
			if len(segment) > 0 {
				days, err := r.headcount.ChangesPerDay(ctx, segment[0], r.options...)
				rows := []string{"DAY\tENTERED\tLEFT"}
				for _, d := range days {
					rows = append(rows, fmt.Sprintf("%s\t%d\t%d", d.At.Time().Format(time.DateOnly), d.Entered, d.Left))
				}
				return aligned(rows), err
			}
			all, err := r.headcount.Watches(ctx, r.options...)
			rows := []string{"SEGMENT\tSINCE"}
			for _, w := range all {
				rows = append(rows, w.Title+"\t"+showTime(w.Since))
			}
			return aligned(rows), err
		}).Command
}

func isWatched(all []client.Watch, title string) bool {
	return slices.ContainsFunc(all, func(w client.Watch) bool { return w.Title == title })
}
