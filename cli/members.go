package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"iter"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/audience"
)

const membersHelp = `EXPRESSION is the title of a segment, or an expression as for headcount audience. A node waits until PostgreSQL has the
latest writes, reads the list from there, and leaves out the users whom the cluster has removed or excludes. A token needs
the role members.

The command fails if the expression excludes a segment without members, or if the list may lack members. If the list is
cut short, the exit status is 1, and the node's log says why.`

const (
	membersAtUsage       = "list only those who will still be in the audience at this later `instant`, if no membership is renewed"
	allowEmptyUsage      = "accept an audience that excludes a segment without members"
	allowIncompleteUsage = "accept a list that may lack members, because PostgreSQL is behind or differs from the cluster"
)

func membersCommand() *cobra.Command {
	var saved, differs bool
	var limit int
	var format, after string
	r := readWithin(audienceTimeout, "members EXPRESSION", "print the IDs of the users of a segment or an audience, one on each line",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			f, err := downloadFormat(format, r.asJSON)
			if err = cmp.Or(err, checkLimit(r.Command, limit)); err != nil {
				return nil, err
			}
			if saved {
				r.add(client.Saved())
			} else if _, err := audience.Parse(args[0]); err != nil {
				return nil, wrongUsage("%v", err)
			}
			if after != "" {
				r.add(client.After(after))
			}
			r.add(client.Differs(&differs), client.Reply(nil)) // JSON is a line for each user, also with --limit
			defer func() {
				if differs {
					warn(r.Command, "this list may lack members: see headcount status")
				}
			}()
			if limit > 0 {
				return firstMembers(ctx, r, args[0], f, limit)
			} else if f == "" {
				return nil, printIDs(dataOut(r.Command), r.headcount.AllMembers(ctx, args[0], r.options...))
			}
			file, err := r.headcount.DownloadMembers(ctx, args[0], f, r.options...)
			if err != nil {
				return nil, err
			}
			return nil, printFile(dataOut(r.Command), file)
		})
	r.Args, r.Long = endsInExpression, r.Short+"\n\n"+membersHelp
	r.Example = "  headcount members 'sports AND NOT optout' --limit 10\n  headcount members --saved reachable --format csv > reachable.csv"
	f := r.Flags()
	f.BoolVar(&saved, "saved", false, savedUsage)
	f.IntVar(&limit, "limit", 0, "print only the first users by ID, this many, up to 10,000")
	f.StringVar(&after, "after", "", "begin after this `ID`")
	f.StringVar(&format, "format", "", formatUsage+" (default: bare IDs)")
	instantFlag(r.Command, "at", membersAtUsage, ahead, func(at client.UnixSeconds) { r.add(client.AsOf(at)) })
	r.switchOption("allow-empty-exclusions", allowEmptyUsage, client.AllowEmptyExclusions())
	r.switchOption("allow-incomplete", allowIncompleteUsage, client.AllowIncomplete())
	f.Lookup("local").Usage = "do not wait until PostgreSQL has the latest additions; removals and opt-outs count at once"
	f.Lookup("json").Usage = "the same as --format ndjson"
	return r.Command
}

func firstMembers(ctx context.Context, r *reading, expression string, f client.Format, limit int) (any, error) {
	if f != "" && f != client.NDJSON {
		return nil, wrongUsage("--format %s writes the whole list: leave out --limit", f)
	}
	lines, _, err := r.headcount.Members(ctx, expression, append(r.options, client.Limit(limit))...)
	if f == client.NDJSON {
		for i, id := range lines {
			line, _ := json.Marshal(map[string]string{"ID": id}) // strings cannot fail
			lines[i] = string(line)
		}
	}
	return oneOnEachLine(lines), err
}

// printIDs ends with a whole line also if the list breaks: half an ID may be another user's.
func printIDs(to io.Writer, ids iter.Seq2[string, error]) error {
	out := bufio.NewWriterSize(to, 1<<16)
	for id, err := range ids {
		if err == nil {
			_, err = out.Write(append(append(out.AvailableBuffer(), id...), '\n'))
		}
		if err != nil {
			return cmp.Or(err, out.Flush())
		}
	}
	return out.Flush()
}

const copiedHelp = `The answer is one word, and the exit status is 0 for each of them:

  copied        PostgreSQL has all acknowledged writes.
  quarantined   PostgreSQL has all but the writes that it has refused: see headcount status.
  changing      PostgreSQL has all writes, but is still emptying or replacing a large segment.
  behind        Some writes have not reached PostgreSQL yet.
  unavailable   PostgreSQL cannot be read, or lacks writes that can no longer be copied (a gap).
  off           The cluster is not configured to copy to PostgreSQL.`

func copiedCommand() *cobra.Command {
	r := read("copied", "print whether PostgreSQL has all acknowledged writes",
		func(ctx context.Context, r *reading, _ []string) (any, error) {
			progress, err := r.headcount.CopyProgress(ctx, r.options...)
			if len(progress.Quarantined) > 0 {
				return "quarantined", err
			}
			return progress.Stage, err
		})
	r.Long = r.Short + "\n\n" + copiedHelp
	r.Flags().Lookup("local").Hidden = true // only the leaders know the latest writes
	return r.Command
}
