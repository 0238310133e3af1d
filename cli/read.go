package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/record"
)

func getCommand() *cobra.Command {
	return read("get ID [SEGMENT]", `print the segments of a user, or when one membership expires ("absent" if there is none)`,
		func(ctx context.Context, r *reading, args []string) (any, error) {
			if len(args) > 1 {
				expiry, member, err := r.headcount.Member(ctx, args[0], args[1], r.options...)
				if !member {
					return client.Absent, err
				}
				return showExpiry(expiry), err
			}
			user, err := r.headcount.User(ctx, args[0], r.options...)
			tellSuppressed(r, user)
			rows := []string{"SEGMENT\tEXPIRES"}
			for _, s := range user.Segments {
				rows = append(rows, s.Title+"\t"+showExpiry(s.Expiry))
			}
			return aligned(rows), err
		}).Command
}

func lookupCommand() *cobra.Command {
	r := read("lookup ID...", "print the segments of many users, one row for each membership",
		func(ctx context.Context, r *reading, ids []string) (_ any, err error) {
			if len(ids) == 1 && ids[0] == "-" {
				if ids, err = readIDs(r.InOrStdin()); err != nil {
					return nil, fmt.Errorf("reading the IDs, one on each line: %w", err)
				}
			}
			users, err := r.headcount.Users(ctx, ids, r.options...)
			if r.asJSON {
				r.reply, _ = json.Marshal(map[string]any{"users": users}) // of all requests; strings and numbers cannot fail
			}
			rows := []string{"ID\tSEGMENT\tEXPIRES"}
			for _, user := range users {
				tellSuppressed(r, user)
				if len(user.Segments) == 0 && user.SuppressedUntil == 0 {
					r.PrintErrf("%s: the user %q is in no segment\n", r.CommandPath(), user.ID)
				}
				for _, s := range user.Segments {
					rows = append(rows, user.ID+"\t"+s.Title+"\t"+showExpiry(s.Expiry))
				}
			}
			return aligned(rows), err
		})
	r.Long = r.Short + "\n\nIf the only argument is -, the command reads the IDs from standard input, one on each line."
	r.Example = "  headcount lookup u1 u2\n  headcount members sports | headcount lookup -"
	return r.Command
}

// tellSuppressed writes to standard error, because scripts take each row for a membership.
func tellSuppressed(r *reading, user client.User) {
	switch user.SuppressedUntil {
	case 0:
	case client.Never:
		r.PrintErrf("%s: the user %q is suppressed permanently\n", r.CommandPath(), user.ID)
	default:
		r.PrintErrf("%s: the user %q is suppressed until %s\n", r.CommandPath(), user.ID, showTime(user.SuppressedUntil))
	}
}

// readIDs returns the lines that are not empty, without a byte order mark.
func readIDs(from io.Reader) (ids []string, _ error) {
	lines := bufio.NewScanner(from)
	for mark := "\ufeff"; lines.Scan(); mark = "" {
		if id := strings.TrimPrefix(lines.Text(), mark); id != "" {
			ids = append(ids, id)
		}
	}
	return ids, lines.Err()
}

func showExpiry(expiry client.UnixSeconds) string {
	if expiry == client.Never {
		return record.NeverText
	}
	return showTime(expiry)
}
