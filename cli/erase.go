package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/record"
	"headcount/tools/importer"
)

const suppressUsage = "for how long new memberships of an erased user are ignored: never (the suppression never ends), a `length` such as 90d, or none; an erasure needs it"

const rmHelp = `With SEGMENT, the command ends that one membership. Without SEGMENT, it erases the user from all segments and from
PostgreSQL, and needs --suppress. A member of a protected segment stays suppressed at least until that membership would
have expired, even with --suppress none. To erase the users who are listed in a file, or to get a receipt, use headcount erase.`

const rmExample = `  headcount rm ann sports              # ann leaves one segment
  headcount rm ann --suppress never    # ann is erased, and the suppression never ends
  headcount rm ann --suppress none     # ann is erased, and can be added again unless she had opted out`

const suppressChoices = "--suppress never to keep them out for good, a length such as --suppress 90d, or --suppress none to let the next write or import add them again"

// suppression reads --suppress. It returns 0 for none.
func suppression(text string) (time.Duration, error) {
	switch text {
	case "":
		return 0, wrongUsage("nobody was erased, because --suppress is missing: say whether erased users may come back, with %s", suppressChoices)
	case "none":
		return 0, nil
	case record.NeverText:
		return client.Forever, nil
	}
	length, err := lengthOf("--suppress", text)
	if err != nil {
		err = wrongUsage("%v; nobody was erased: say whether erased users may come back, with %s", err, suppressChoices)
	}
	return length, err
}

func rmCommand() (c *cobra.Command) {
	var suppress string
	c = ask("rm ID [SEGMENT]", "remove one user from a segment, or erase the user from all segments and PostgreSQL", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			switch {
			case args[0] == "-" && hasInput(c.InOrStdin()):
				return nil, wrongUsage("rm takes one ID and does not read its input, so nobody was removed: use headcount erase -, or headcount import --remove --segment SEGMENT -")
			case len(args) == 1:
				return statusOf(eraseUser(c, headcount, args[0], suppress))
			case suppress != "":
				return nil, wrongUsage("--suppress applies to all segments of a user: leave out the segment")
			}
			return statusOf(headcount.Delete(ctx, args[0], args[1]))
		})
	c.PreRunE = func(c *cobra.Command, _ []string) error { return refuseEmptyFlags(c) }
	c.Long = c.Short + "\n\n" + rmHelp
	c.Example = rmExample
	c.Flags().StringVar(&suppress, "suppress", "", suppressUsage)
	return c
}

func eraseUser(c *cobra.Command, headcount *client.Client, id, suppress string) (written client.Written, _ error) {
	length, err := suppression(suppress)
	if err != nil {
		return written, err
	}
	if length == 0 {
		written, err = headcount.Erase(c.Context(), id)
	} else {
		written, err = headcount.Suppress(c.Context(), id, length)
	}
	if err != nil {
		return written, err
	}
	tellEnded(c, id, written.Erasure)
	if length < time.Hour && strings.HasSuffix(suppress, "m") {
		warn(c, fmt.Sprintf("in --suppress %s, m means minutes: for months, give days, such as 90d", suppress))
	}
	return written, nil
}

// hasInput reports whether a file or a pipe gives anything. It waits for a pipe.
func hasInput(in io.Reader) bool {
	if isTerminal(in) {
		return false
	}
	_, err := bufio.NewReader(in).Peek(1)
	return err == nil
}

// tellEnded writes to standard error, because scripts compare the output with "erased".
func tellEnded(c *cobra.Command, id string, e client.Erasure) {
	switch memberships := e.Memberships; {
	case memberships == nil:
	case *memberships == 0:
		warn(c, fmt.Sprintf("the user %+q had no membership: unless that is expected, check the spelling and the case", id))
	default:
		c.PrintErrln("ended", numbered(int(*memberships), "membership"))
	}
	switch e.OptedOutUntil {
	case 0:
	case client.Never:
		c.PrintErrln("the user was in a protected segment, and is suppressed permanently")
	default:
		c.PrintErrln("the user was in a protected segment, and is suppressed at least until", e.OptedOutUntil.Time().UTC().Format(time.RFC3339))
	}
}

func unsuppressCommand() (c *cobra.Command) {
	c = ask("unsuppress ID", "lift a user's suppression, so that the user can be added again", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			if args[0] == "-" && hasInput(c.InOrStdin()) {
				return nil, wrongUsage("unsuppress takes one ID and does not read its input, so nothing was lifted")
			}
			written, err := headcount.Unsuppress(ctx, args[0])
			if written.Status == client.Absent {
				return "was not suppressed", err
			}
			return "unsuppressed", err
		})
	return c
}

const eraseHelp = `FILE may have any format that headcount import reads, and needs only a column of IDs. All input is read and checked
before anybody is erased. Unless it is a dry run, the command needs --suppress. To erase one user by ID, use headcount rm ID.
To take users out of one segment only, use headcount import --remove.`

func eraseCommand() *cobra.Command {
	var (
		o        importer.EraseOptions
		flags    listFlags
		suppress string
		asJSON   bool
	)
	c := &cobra.Command{
		Use: "erase FILE...", Short: "erase the users who are listed in files from all segments and PostgreSQL",
		Example: "  headcount erase --dry-run leavers.csv\n  headcount erase --suppress never --wait --json leavers.csv > receipt.json",
		RunE: func(c *cobra.Command, paths []string) (err error) {
			if o.DryRun && suppress == "" {
				suppress = "none"
			}
			if o.Suppress, err = suppression(suppress); err != nil {
				return err
			}
			o.Out = c.OutOrStdout()
			if asJSON {
				o.Out = c.ErrOrStderr()
			}
			receipt, err := eraseFiles(c.Context(), o, flags, paths)
			if asJSON && receipt != nil {
				err = errors.Join(err, json.NewEncoder(c.OutOrStdout()).Encode(receipt))
			}
			return err
		},
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error { return refuseEmptyFlags(c) }
	c.Long = c.Short + "\n\n" + eraseHelp
	f := c.Flags()
	urlFlag(c, &o.URL, &o.As)
	f.StringVar(&suppress, "suppress", "", suppressUsage)
	f.BoolVar(&o.WaitForCopy, "wait", false, "wait until PostgreSQL has deleted the users' rows, and fail if a row remains")
	f.BoolVar(&asJSON, "json", false, "print a receipt as JSON, without any user ID; all other output goes to standard error")
	f.BoolVar(&o.DryRun, "dry-run", false, "read and check the input, show the first IDs, and erase nobody")
	f.StringVar(&o.Refused, "refused", "", "write the refused records to this `file`, with the reasons")
	flags.define(f)
	return c
}

func eraseFiles(ctx context.Context, o importer.EraseOptions, flags listFlags, paths []string) (*importer.Receipt, error) {
	files, err := flags.open(ctx, paths, o.Options)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	o.From, o.File = files, files.Only()
	return importer.Erase(ctx, o)
}
