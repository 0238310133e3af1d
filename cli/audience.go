package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/audience"
)

const savedUsage = "the argument is the name of a saved audience"

const expressionHelp = `EXPRESSION combines the titles of segments with AND, OR, NOT and parentheses. Put it in single quotes for the shell,
and put a title in double quotes if it has spaces or symbols. intent:auto:* stands for all segments with that prefix, and
SAMPLE(10%, "spring") for a tenth of the users, always the same for that name. If a segment has no members, the command
warns on standard error, and still exits with 0.`

func audienceCommand() *cobra.Command {
	c := readAudience("audience EXPRESSION", "count the users of an audience, which is a combination of segments",
		func(ctx context.Context, r *reading, expression string) (client.Audience, any, error) {
			counted, err := r.headcount.Audience(ctx, expression, r.options...)
			return counted, counted.UsersCount, err
		})
	c.Example = `  headcount audience '(sports OR "New York") AND NOT optout'` + "\n" +
		`  headcount audience 'intent:auto:* AND NOT SAMPLE(10%, "spring")'`
	return c
}

func rankCommand() *cobra.Command {
	var limit int
	c := readAudience("rank EXPRESSION", "rank the other segments by how many users of an audience they contain",
		func(ctx context.Context, r *reading, expression string) (client.Audience, any, error) {
			if err := checkLimit(r.Command, limit); err != nil {
				return client.Audience{}, nil, err
			}
			ranking, err := r.headcount.AudienceSegments(ctx, expression, append(r.options, client.Limit(limit))...)
			rows := []string{"SEGMENT\tUSERS\tSHARE"}
			for _, s := range ranking.Segments {
				rows = append(rows, fmt.Sprintf("%s\t%d\t%.1f%%", s.Title, s.UsersCount, 100*float64(s.UsersCount)/float64(ranking.UsersCount)))
			}
			return ranking.Audience, aligned(rows), err
		})
	c.Long += "\n\nThe column SHARE is the percentage of the audience's users who are in that segment."
	c.Example = `  headcount rank 'sports AND NOT optout' --limit 5`
	c.Flags().IntVar(&limit, "limit", 20, "how many segments to print")
	return c
}

// audienceRequest asks about an expression or a name. It returns the audience, and what to print.
type audienceRequest func(ctx context.Context, r *reading, expression string) (client.Audience, any, error)

// readAudience is [readCount] for a command whose argument is an expression.
func readAudience(use, short string, do audienceRequest) *cobra.Command {
	var saved bool
	c := readCount(use, short, func(ctx context.Context, r *reading, expression string) (client.Audience, any, error) {
		if saved {
			a, err := r.headcount.SavedAudience(ctx, expression, consistency(r.local))
			if err != nil {
				return client.Audience{}, nil, err
			}
			expression = a.Expression
		} else if _, err := audience.Parse(expression); err != nil {
			return client.Audience{}, nil, wrongUsage("%v", err)
		}
		return do(ctx, r, expression)
	})
	c.Args, c.Long = endsInExpression, short+"\n\n"+expressionHelp
	c.Flags().BoolVar(&saved, "saved", false, savedUsage)
	return c
}

// readCount is [read] for a command that counts an audience, now or later.
func readCount(use, short string, do audienceRequest) *cobra.Command {
	var when string
	r := readWithin(audienceTimeout, use, short, func(ctx context.Context, r *reading, args []string) (any, error) {
		counted, shown, err := do(ctx, r, args[0])
		r.warnOfEmpty(counted.EmptySegments, when)
		return shown, err
	})
	instantFlag(r.Command, "at", atUsage, ahead, func(at client.UnixSeconds) {
		when = " at that time"
		r.add(client.AsOf(at))
	})
	return r.Command
}

// warnOfEmpty names the segments without members that the node's warning does not.
func (r *reading) warnOfEmpty(titles []string, more string) {
	for _, title := range titles {
		if !strings.Contains(r.warned, strconv.Quote(title)) {
			warn(r.Command, fmt.Sprintf("%q has no members%s", title, more))
		}
	}
}

// endsInExpression is [asInUse] for a command whose last argument the shell splits unless it is quoted.
func endsInExpression(c *cobra.Command, args []string) error {
	if extra := len(args) - len(strings.Fields(c.Use)[1:]); extra > 0 {
		return wrongUsage("the expression has arrived as %d arguments: put all of it in single quotes", extra+1)
	}
	return asInUse(c, args)
}
