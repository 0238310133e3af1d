package cli

import (
	"context"
	"time"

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

func showExpiry(expiry client.UnixSeconds) string { return string(appendExpiry(nil, expiry)) }

func appendExpiry(dst []byte, expiry client.UnixSeconds) []byte {
	if expiry == client.Never {
		return append(dst, record.NeverText...)
	}
	return expiry.Time().AppendFormat(dst, time.RFC3339)
}
