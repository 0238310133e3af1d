package cli

import (
	"context"
	"fmt"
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

// audienceRequest asks about an expression. It returns the audience, and what to print.
type audienceRequest func(ctx context.Context, headcount *client.Client, expression string, options []client.ReadOption) (client.Audience, any, error)

// askAudience is [ask] for a command whose argument is an expression.
func askAudience(use, short string, do audienceRequest) (c *cobra.Command) {
	var local bool
	var at string
	c = ask(use, short, client.Options{AttemptTimeout: audienceTimeout}, func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
		if _, err := audience.Parse(args[0]); err != nil {
			return nil, wrongUsage("%v", err)
		}
		options, when := freshness(local), ""
		if at != "" {
			then, err := instant.Parser{}.Parse(at)
			if err != nil {
				return nil, wrongUsage("--at %v", err)
			}
			options, when = append(options, client.AsOf(client.At(then))), " at that time"
		}
		counted, reply, err := do(ctx, headcount, args[0], options)
		for _, title := range counted.EmptySegments {
			fmt.Fprintf(c.ErrOrStderr(), "%s: the segment %q has no members%s\n", c.CommandPath(), title, when)
		}
		return reply, err
	})
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) > 1 {
			return wrongUsage("the expression has arrived as %d arguments: put all of it in single quotes", len(args))
		}
		return asInUse(c, args)
	}
	c.Long = short + "\n\n" + expressionHelp
	c.Flags().StringVar(&at, "at", "", "count at a later `instant`, if nobody renews: such as 2027-12-28T13:20:00Z, or in Unix seconds")
	localFlag(c, &local)
	return c
}
