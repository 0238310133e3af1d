package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/schema"
)

func countCommand() (c *cobra.Command) {
	var local bool
	var prefix, after string
	var limit int
	c = ask("count [SEGMENT]", "print how many users are in a segment, or in each", client.Options{},
		func(ctx context.Context, headcount *client.Client, segment []string) (any, error) {
			options := freshness(local)
			for flag, option := range map[string]client.ReadOption{"prefix": client.Prefix(prefix), "after": client.After(after), "limit": client.Limit(limit)} {
				switch {
				case !c.Flags().Changed(flag):
				case len(segment) > 0:
					return nil, wrongUsage("--prefix, --after and --limit are for the list of segments: leave out the segment")
				case flag == "limit" && limit < 1:
					return nil, wrongUsage("--limit %d: give 1 or more", limit)
				default:
					options = append(options, option)
				}
			}
			if len(segment) > 0 {
				return headcount.Count(ctx, segment[0], options...)
			}
			counts, err := headcount.Counts(ctx, options...)
			rows := []string{"SEGMENT\tUSERS"}
			for _, c := range counts {
				rows = append(rows, fmt.Sprintf("%s\t%d", c.Title, c.UsersCount))
			}
			return aligned(rows), err
		})
	localFlag(c, &local)
	c.Flags().StringVar(&prefix, "prefix", "", "list by title, and only the titles that begin with this `text`")
	c.Flags().StringVar(&after, "after", "", "list by title, from after this `title`")
	c.Flags().IntVar(&limit, "limit", 0, "list only this many segments: the largest, or the first by title")
	return c
}

func localFlag(c *cobra.Command, local *bool) {
	c.Flags().BoolVar(local, "local", false, "answer from the node's own memory: works without a majority, but the answer may be stale")
}

func freshness(local bool) []client.ReadOption {
	if local {
		return nil
	}
	return []client.ReadOption{client.Linearizable()}
}

func getCommand() *cobra.Command {
	var local bool
	c := ask("get ID [SEGMENT]", `print the segments of a user, or when one membership expires ("absent" if there is none)`, client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			if len(args) > 1 {
				expiry, member, err := headcount.Member(ctx, args[0], args[1], freshness(local)...)
				if !member {
					return client.Absent, err
				}
				return showExpiry(expiry), err
			}
			user, err := headcount.User(ctx, args[0], freshness(local)...)
			rows := []string{"SEGMENT\tEXPIRES"}
			for _, s := range user.Segments {
				rows = append(rows, s.Title+"\t"+showExpiry(s.Expiry))
			}
			return aligned(rows), err
		})
	localFlag(c, &local)
	return c
}

func lookupCommand() (c *cobra.Command) {
	var local bool
	c = ask("lookup ID...", "print the segments of many users, one row for each membership", client.Options{},
		func(ctx context.Context, headcount *client.Client, ids []string) (any, error) {
			users, err := headcount.Users(ctx, ids, freshness(local)...)
			rows := []string{"ID\tSEGMENT\tEXPIRES"}
			for _, user := range users {
				if len(user.Segments) == 0 {
					fmt.Fprintf(c.ErrOrStderr(), "%s: the user %q is in no segment\n", c.CommandPath(), user.ID)
				}
				for _, s := range user.Segments {
					rows = append(rows, user.ID+"\t"+s.Title+"\t"+showExpiry(s.Expiry))
				}
			}
			return aligned(rows), err
		})
	localFlag(c, &local)
	return c
}

func showExpiry(expiry client.UnixSeconds) string {
	if expiry == client.Never {
		return schema.NeverText
	}
	return expiry.Time().Format(time.RFC3339)
}
