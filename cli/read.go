package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/record"
)

const getHelp = `The command prints only memberships that have not expired. PostgreSQL may hold more about the user, such as expired
rows and events. --all prints everything, to answer an access request. It needs the role members, and fails if the
answer might be incomplete.`

const getExample = `  headcount get ann
  headcount get ann sports
  headcount get --all --json ann > ann.json`

func getCommand() *cobra.Command {
	var all bool
	r := read("get ID [SEGMENT]", `print the segments of a user, or when one membership expires ("absent" if there is none)`,
		func(ctx context.Context, r *reading, args []string) (any, error) {
			switch {
			case all:
				return getAll(ctx, r, args)
			case len(args) == 1:
				return getSegments(ctx, r, args[0])
			}
			expiry, member, err := r.headcount.Member(ctx, args[0], args[1], r.options...)
			if !member {
				return client.Absent, err
			}
			return showExpiry(expiry), err
		})
	r.Long, r.Example = r.Short+"\n\n"+getHelp, getExample
	r.Flags().BoolVar(&all, "all", false, "print everything that is held about the user, also in PostgreSQL")
	return r.Command
}

func getSegments(ctx context.Context, r *reading, id string) (any, error) {
	user, err := r.headcount.User(ctx, id, r.options...)
	if err != nil {
		return nil, err
	}
	tellSuppressed(r, user)
	if len(user.Segments) == 0 && user.SuppressedUntil == 0 {
		r.PrintErrf("%s: the user %q is in no segment now; --all also shows expired memberships, and all else that is held\n", r.CommandPath(), id)
	}
	rows := []string{"SEGMENT\tEXPIRES"}
	for _, s := range user.Segments {
		rows = append(rows, s.Title+"\t"+showExpiry(s.Expiry))
	}
	return aligned(rows), nil
}

// tellSuppressed writes to standard error, because scripts take each row for a membership.
func tellSuppressed(r *reading, user client.User) {
	if user.SuppressedUntil != 0 {
		r.PrintErrf("%s: the user %q is suppressed %s\n", r.CommandPath(), user.ID, suppressionLength(user.SuppressedUntil))
	}
}

func suppressionLength(until client.UnixSeconds) string {
	if until == client.Never {
		return "permanently"
	}
	return "until " + showTime(until)
}

func showExpiry(expiry client.UnixSeconds) string { return string(appendExpiry(nil, expiry)) }

func appendExpiry(dst []byte, expiry client.UnixSeconds) []byte {
	if expiry == client.Never {
		return append(dst, record.NeverText...)
	}
	return expiry.Time().AppendFormat(dst, time.RFC3339)
}
