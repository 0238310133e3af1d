package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/wait"
	"headcount/tools/importer"
)

func savedCommand() *cobra.Command {
	return parent("saved", "save audiences under names, and read their counts and history",
		savedPutCommand(), savedListCommand(), savedGetCommand(), savedCountCommand(), savedHistoryCommand(), savedOfCommand(), savedSyncCommand(), savedRmCommand())
}

func savedPutCommand() (c *cobra.Command) {
	var description string
	var replace bool
	c = ask("put NAME EXPRESSION", "save an audience; headcount audience --help explains EXPRESSION", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (_ any, err error) {
			if _, err := audience.Parse(args[1]); err != nil {
				return nil, wrongUsage("%v", err)
			}
			var a client.SavedAudience
			if replace {
				if a, err = headcount.SavedAudience(ctx, args[0], client.Linearizable()); err != nil && !hasStatus(err, http.StatusNotFound) {
					return nil, err
				}
			}
			if a.Name, a.Expression = args[0], args[1]; c.Flags().Changed("description") {
				a.Description = description
			}
			if _, err = headcount.SaveAudience(ctx, a); !replace && hasStatus(err, http.StatusPreconditionFailed) {
				err = fmt.Errorf("nothing was saved, because the audience %q exists: give --replace, or another name", a.Name)
			}
			return "saved", err
		})
	c.Args = endsInExpression
	c.Example = `  headcount saved put reachable '(sports OR news) AND NOT optout'`
	c.Flags().StringVar(&description, "description", "", "`text` that says what the audience is for")
	c.Flags().BoolVar(&replace, "replace", false, "overwrite an audience of the same name; its history is kept, and so is its description unless you give a new one")
	return c
}

func hasStatus(err error, status int) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && problem.Status == status
}

func savedListCommand() *cobra.Command {
	return read("list", "print the saved audiences with their latest counts",
		func(ctx context.Context, r *reading, _ []string) (any, error) {
			all, err := r.headcount.SavedAudiences(ctx, r.options...)
			rows := []string{"NAME\tUSERS\tAS OF\tEXPRESSION\tDESCRIPTION"}
			for _, a := range all {
				count := "-\t-"
				if a.AsOf != 0 {
					count = fmt.Sprintf("%d\t%s", a.UsersCount, showTime(a.AsOf))
				}
				r.warnOfEmpty(a.EmptySegments, fmt.Sprintf(", and %q names it", a.Name))
				rows = append(rows, strings.Join([]string{a.Name, count, cell(a.Expression), cell(a.Description)}, "\t"))
			}
			return aligned(rows), err
		}).Command
}

func savedGetCommand() *cobra.Command {
	return read("get NAME", "print the expression of a saved audience",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			a, err := r.headcount.SavedAudience(ctx, args[0], r.options...)
			return data(cell(a.Expression)), err
		}).Command
}

// cell puts a text of several lines on one, without the tabs that would break a table.
func cell(text string) string { return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ") }

func savedCountCommand() *cobra.Command {
	c := readCount("count NAME", "print how many users a saved audience has",
		func(ctx context.Context, r *reading, name string) (client.Audience, any, error) {
			counted, err := r.headcount.SavedCount(ctx, name, r.options...)
			return counted.Audience, counted.UsersCount, err
		})
	c.Long = c.Short + "\n\nThe command counts the audience now. With --local, it prints at once the count that the cluster last made in the\nbackground, which is normally less than a minute old."
	return c
}

func savedHistoryCommand() *cobra.Command {
	return withPeriod(read("history NAME", "print how many users a saved audience had at each tick",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			history, err := r.headcount.SavedHistory(ctx, args[0], r.options...)
			return showHistory(history), err
		}))
}

func showHistory(h client.SavedHistory) string {
	rows := []string{"TICK\tUSERS\tNOTE"}
	for _, at := range h.Gaps {
		rows = append(rows, showTime(at)+"\t-\tnot counted")
	}
	for _, p := range h.Points {
		notes := notesOf(p.Point)
		if p.Changed {
			notes = append(notes, "the expression has changed")
		}
		for _, title := range p.EmptySegments {
			notes = append(notes, fmt.Sprintf("%q has no members", title))
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s", showTime(p.At), p.UsersCount, strings.Join(notes, "; ")))
	}
	slices.Sort(rows[1:]) // instants in UTC sort as text
	return aligned(rows)
}

func savedOfCommand() *cobra.Command {
	r := read("of ID", "print the saved audiences that a user is in, one on each line",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			names, err := r.headcount.UserAudiences(ctx, args[0], r.options...)
			return oneOnEachLine(names), err
		})
	r.switchOption("allow-empty-exclusions", "also print the audiences that exclude a segment without members", client.AllowEmptyExclusions())
	return r.Command
}

func savedSyncCommand() *cobra.Command {
	var o importer.Options
	var title string
	var every time.Duration
	var allowEmpty bool
	c := &cobra.Command{
		Use: "sync NAME", Short: "replace a segment's members with the users of a saved audience, so that you can watch who enters and leaves",
		Example: "  headcount saved sync reachable --to reachable-now --every 5m",
		RunE: func(c *cobra.Command, args []string) error {
			if title == "" {
				return wrongUsage("give --to SEGMENT")
			} else if every < 0 {
				return wrongUsage("--every is negative: write it like 5m or 24h")
			}
			o.Out, o.WaitForCopy = c.OutOrStdout(), every > 0 // so that rounds do not pile up
			var listing []client.ReadOption
			if allowEmpty {
				listing = append(listing, client.AllowEmptyExclusions())
			}
			for ctx, first := c.Context(), true; ctx.Err() == nil; first = false {
				began, err := time.Now(), importer.Sync(ctx, o, args[0], title, listing...)
				problem, isProblem := errors.AsType[*client.Problem](err)
				switch {
				case every == 0, first && isProblem && problem.Status < http.StatusInternalServerError:
					return err
				case o.MaxShrink == nil && errors.Is(err, importer.ErrShrinks):
					return err // --to may name the wrong segment
				case o.MaxShrink == nil && err == nil:
					o.MaxShrink = new(importer.AnyShrink) // the segment is now a copy, and must follow a wave of opt-outs too
				case err != nil && ctx.Err() == nil:
					c.PrintErrf("this round has failed: %v\n", err)
				}
				wait.Pause(ctx, every-time.Since(began))
			}
			return nil
		},
	}
	urlFlag(c, &o.URL, &o.As)
	c.Flags().StringVar(&title, "to", "", "the `segment` whose members are replaced")
	c.Flags().DurationVar(&every, "every", 0, "repeat at this `interval` until interrupted, also after a failure")
	c.Flags().BoolVar(&allowEmpty, "allow-empty-exclusions", false, allowEmptyUsage)
	shrinkFlag(c, &o.MaxShrink, "change nothing if the segment's count would fall by more than this `percentage` (default: 25% if it has at least 100 members, and no limit after the first round)")
	return c
}

func savedRmCommand() *cobra.Command {
	return ask("rm NAME", "delete a saved audience and its history; its segments are not changed", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			return client.Deleted, headcount.DeleteAudience(ctx, args[0], "")
		})
}
