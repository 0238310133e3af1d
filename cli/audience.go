package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/instant"
)

// audienceTimeout is longer than a node lets an audience wait and run, so that the node says what went wrong.
const audienceTimeout = time.Minute

const expressionHelp = `EXPRESSION joins titles with AND, OR, NOT and parentheses. Put it in single quotes for the shell, and put a title
in double quotes if it has spaces or symbols. Segments without members are named on standard error, and the exit status
is still 0.`

func audienceCommand() *cobra.Command {
	c := askAudience("audience EXPRESSION", "print how many users a combination of segments has",
		func(ctx context.Context, headcount *client.Client, expression string, options []client.ReadOption) (client.Audience, any, error) {
			counted, err := headcount.Audience(ctx, expression, options...)
			return counted, counted.UsersCount, err
		})
	c.Example = `  headcount audience '(sports OR "New York") AND NOT optout'`
	return c
}

func rankCommand() *cobra.Command {
	var limit int
	c := askAudience("rank EXPRESSION", "print the other segments that most users of an audience are in",
		func(ctx context.Context, headcount *client.Client, expression string, options []client.ReadOption) (client.Audience, any, error) {
			if limit < 1 {
				return client.Audience{}, nil, wrongUsage("--limit %d: give 1 or more", limit)
			}
			ranking, err := headcount.AudienceSegments(ctx, expression, append(options, client.Limit(limit))...)
			rows := []string{"SEGMENT\tUSERS\tSHARE"}
			for _, s := range ranking.Segments {
				rows = append(rows, fmt.Sprintf("%s\t%d\t%.1f%%", s.Title, s.UsersCount, 100*float64(s.UsersCount)/float64(ranking.UsersCount)))
			}
			return ranking.Audience, aligned(rows), err
		})
	c.Long += "\n\nSHARE is the part of the audience that is in the segment."
	c.Example = `  headcount rank 'sports AND NOT optout' --limit 5`
	c.Flags().IntVar(&limit, "limit", 20, "how many segments to print")
	return c
}

const membersHelp = `EXPRESSION is as for headcount audience, and may be a single title. A node reads the list from PostgreSQL, once that has
the latest writes. A token needs the role members, and for --saved also read. If the list breaks off, the exit status is 1.`

func membersCommand() (c *cobra.Command) {
	var local, saved bool
	var limit int
	c = ask("members EXPRESSION", "print the IDs of the users of a segment or an audience, one on each line", client.Options{AttemptTimeout: audienceTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			expression, options := args[0], freshness(local)
			if c.Flags().Changed("limit") && limit < 1 {
				return nil, wrongUsage("--limit %d: give 1 or more", limit)
			}
			if saved {
				a, err := headcount.SavedAudience(ctx, args[0], options...)
				if err != nil {
					return nil, err
				}
				expression = a.Expression
			}
			e, err := audience.Parse(expression)
			if err != nil {
				return nil, wrongUsage("%v", err)
			}
			// A misspelled opt-out list excludes nobody. A token without the role read gets no warning.
			for _, title := range e.Titles {
				if users, err := headcount.Count(ctx, title, options...); err != nil {
					break
				} else if users == 0 {
					warnOfEmpty(c, []string{title}, "")
				}
			}
			var differs bool
			options = append(options, client.Differs(&differs))
			defer func() {
				if differs {
					fmt.Fprintln(c.ErrOrStderr(), "warning: this list may be wrong, because PostgreSQL differs from the cluster in its segments: see headcount status")
				}
			}()
			if limit > 0 {
				ids, _, err := headcount.Members(ctx, expression, append(options, client.Limit(limit))...)
				return oneOnEachLine(ids), err
			}
			return nil, printIDs(c.OutOrStdout(), headcount.AllMembers(ctx, expression, options...))
		})
	c.Args, c.Long = endsInExpression, c.Short+"\n\n"+membersHelp
	c.Example = "  headcount members 'sports AND NOT optout' --limit 10\n  headcount members --saved reachable > ids.txt"
	c.Flags().BoolVar(&saved, "saved", false, "the argument is the name of a saved audience")
	c.Flags().IntVar(&limit, "limit", 0, "print only this many, up to 10,000: the first by ID")
	c.Flags().BoolVar(&local, "local", false, "do not wait until PostgreSQL has the latest writes")
	return c
}

// printIDs ends with a whole line also if the list breaks: half an ID may be another user's.
func printIDs(to io.Writer, ids iter.Seq2[string, error]) error {
	out := bufio.NewWriter(to)
	for id, err := range ids {
		if err == nil {
			_, err = fmt.Fprintln(out, id)
		}
		if err != nil {
			return cmp.Or(err, out.Flush())
		}
	}
	return out.Flush()
}

// audienceRequest asks about an expression or a name. It returns the audience, and what to print.
type audienceRequest func(ctx context.Context, headcount *client.Client, expression string, options []client.ReadOption) (client.Audience, any, error)

// askAudience is [askCount] for a command whose argument is an expression.
func askAudience(use, short string, do audienceRequest) *cobra.Command {
	c := askCount(use, short, func(ctx context.Context, headcount *client.Client, expression string, options []client.ReadOption) (client.Audience, any, error) {
		if _, err := audience.Parse(expression); err != nil {
			return client.Audience{}, nil, wrongUsage("%v", err)
		}
		return do(ctx, headcount, expression, options)
	})
	c.Args, c.Long = endsInExpression, short+"\n\n"+expressionHelp
	return c
}

// askCount is [ask] for a command that counts an audience, now or later.
func askCount(use, short string, do audienceRequest) (c *cobra.Command) {
	var local bool
	var at string
	c = ask(use, short, client.Options{AttemptTimeout: audienceTimeout}, func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
		options, when := freshness(local), ""
		if at != "" {
			then, err := instant.Parser{}.Parse(at)
			if err != nil {
				return nil, wrongUsage("--at %v", err)
			}
			options, when = append(options, client.AsOf(client.At(then))), " at that time"
		}
		counted, reply, err := do(ctx, headcount, args[0], options)
		warnOfEmpty(c, counted.EmptySegments, when)
		return reply, err
	})
	c.Flags().StringVar(&at, "at", "", "count at a later `instant`, if nobody renews: such as 2027-12-28T13:20:00Z, or in Unix seconds")
	localFlag(c, &local)
	return c
}

func warnOfEmpty(c *cobra.Command, titles []string, more string) {
	for _, title := range titles {
		fmt.Fprintf(c.ErrOrStderr(), "%s: the segment %q has no members%s\n", c.CommandPath(), title, more)
	}
}

// endsInExpression is [asInUse] for a command whose last argument the shell splits unless it is quoted.
func endsInExpression(c *cobra.Command, args []string) error {
	if extra := len(args) - len(strings.Fields(c.Use)[1:]); extra > 0 {
		return wrongUsage("the expression has arrived as %d arguments: put all of it in single quotes", extra+1)
	}
	return asInUse(c, args)
}
