package cli

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/spf13/cobra"

	"headcount/tools/importer"
	"headcount/tools/parts"
)

const lookupHelp = `The IDs are the arguments, or are in the files of --file, which are read as headcount import and headcount erase read them.
A plain list needs no header. If the only argument is -, the command reads standard input in the same way.`

const lookupExample = `  headcount lookup u1 u2
  headcount lookup --file leavers.csv
  headcount members sports --json | headcount lookup --verbatim -`

func lookupCommand() *cobra.Command {
	flags := listFlags{lookup: true}
	var paths []string
	r := read("lookup [ID...]", "print the segments of many users, one row for each membership",
		func(ctx context.Context, r *reading, args []string) (any, error) {
			ids, err := usersToLookUp(r.Command, args, flags, paths)
			if err != nil {
				return nil, err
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
	r.Long, r.Example = r.Short+"\n\n"+lookupHelp, lookupExample
	r.Flags().StringArrayVar(&paths, "file", nil, "read the IDs from this `file`, folder or archive; may be repeated")
	flags.define(r.Flags())
	return r.Command
}

// usersToLookUp returns the IDs in the arguments, or those in the files.
func usersToLookUp(c *cobra.Command, args []string, flags listFlags, paths []string) ([]string, error) {
	if slices.Equal(args, []string{parts.Stdin}) {
		args, paths = nil, append(paths, parts.Stdin)
	}
	switch {
	case len(args) == 0 && len(paths) == 0:
		return nil, wrongUsage("ID is missing: give IDs, --file, or - for standard input")
	case len(args) == 0:
	case len(paths) > 0 || !reflect.ValueOf(flags.file).IsZero():
		return nil, wrongUsage("IDs in arguments are taken as they are: give either them, or --file and the flags for files")
	default:
		return args, nil
	}
	o := importer.Options{Out: c.ErrOrStderr()}
	files, err := flags.open(c.Context(), paths, o)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	o.From, o.File = files, files.Only()
	return importer.ReadIDs(c.Context(), o)
}
