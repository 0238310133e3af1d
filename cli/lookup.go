package cli

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/pipeline"
	"headcount/tools/importer"
	"headcount/tools/parts"
)

const lookupHelp = `The IDs are the arguments, or are in the files of --file, which are read as headcount import and headcount erase read them.
A plain list needs no header. If the only argument is -, the command reads standard input in the same way.
Users are printed as the replies come, in the order of the input and as often as it names them.`

const lookupExample = `  headcount lookup u1 u2
  headcount lookup --file leavers.csv
  headcount members sports --json | headcount lookup --verbatim -`

func lookupCommand() *cobra.Command {
	flags := listFlags{lookup: true}
	var paths []string
	r := read("lookup [ID...]", "print the segments of many users, one row for each membership",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			r.add(client.Reply(nil))
			return nil, withUsers(r.Command, args, flags, paths, func(ids eachID) error { return lookUp(ctx, r, ids) })
		})
	r.Long, r.Example = r.Short+"\n\n"+lookupHelp, lookupExample
	r.Flags().StringArrayVar(&paths, "file", nil, "read the IDs from this `file`, folder or archive; may be repeated")
	flags.define(r.Flags())
	return r.Command
}

// eachID calls take with some IDs, and stops at the first error.
type eachID func(take func(id string) error) error

// withUsers calls use with the IDs in the arguments, or those in the files.
func withUsers(c *cobra.Command, args []string, flags listFlags, paths []string, use func(eachID) error) error {
	if slices.Equal(args, []string{parts.Stdin}) {
		args, paths = nil, append(paths, parts.Stdin)
	}
	switch {
	case len(args) == 0 && len(paths) == 0:
		return wrongUsage("ID is missing: give IDs, --file, or - for standard input")
	case len(args) == 0:
	case len(paths) > 0 || !reflect.ValueOf(flags.file).IsZero():
		return wrongUsage("IDs in arguments are taken as they are: give either them, or --file and the flags for files")
	default:
		return use(func(take func(string) error) (err error) {
			for i := 0; i < len(args) && err == nil; i++ {
				err = take(args[i])
			}
			return err
		})
	}
	o := importer.Options{Out: c.ErrOrStderr()}
	files, err := flags.open(c.Context(), paths, o)
	if err != nil {
		return err
	}
	defer files.Close()
	o.From, o.File = files, files.Only()
	ids, err := importer.ReadIDs(c.Context(), o)
	if err != nil {
		return err
	}
	defer ids.Close()
	return use(ids.Each)
}

const (
	lookupUsers    = 1000 // of a request
	lookupRequests = 1    // under way at once: more delay the writes beside them
)

// lookUp prints the users as their replies come.
func lookUp(ctx context.Context, r *reading, ids eachID) error {
	var out userPrinter = &userTable{to: dataOut(r.Command)}
	if r.asJSON {
		out = &userJSON{to: r.OutOrStdout()}
	}
	printed := 0
	err := pipeline.Pipeline[[]string, []client.User]{
		Width: lookupRequests,
		Produce: func(_ context.Context, emit func([]string) error) error {
			var batch []string
			err := ids(func(id string) error {
				if batch = append(batch, id); len(batch) < lookupUsers {
					return nil
				}
				full := batch
				batch = nil
				return emit(full)
			})
			if err != nil {
				return err
			}
			return emit(batch)
		},
		Work: func(ctx context.Context, batch []string) ([]client.User, error) {
			return r.headcount.Users(ctx, batch, r.options...)
		},
		Consume: func(_ []string, users []client.User) error {
			for _, user := range users {
				tellSuppressed(r, user)
				if len(user.Segments) == 0 && user.SuppressedUntil == 0 {
					r.PrintErrf("%s: the user %q is in no segment\n", r.CommandPath(), user.ID)
				}
			}
			printed += len(users)
			return out.print(users)
		},
	}.Run(ctx)
	switch {
	case err == nil:
		return out.end()
	case printed > 0:
		return fmt.Errorf("%w; the output has only the first %d users", err, printed)
	}
	return err
}
