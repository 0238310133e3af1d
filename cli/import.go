package cli

import (
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"headcount/tools"
)

// importFlags are those of import that the source of the memberships needs.
type importFlags struct {
	from, dsn, query string

	file fileFlags
	zone func() (*time.Location, error)
}

func importCommand() *cobra.Command {
	var (
		o     tools.ImportOptions
		flags importFlags
	)
	c := &cobra.Command{
		Use: "import [FILE]", Short: "post the memberships of a PostgreSQL table or a file",
		RunE: func(c *cobra.Command, path []string) error {
			o.Out = c.OutOrStdout()
			return importUsers(c.Context(), o, flags, path)
		},
	}
	f := c.Flags()
	f.StringVar(&flags.from, "from", "", "`source`: postgres, or the format of FILE (- for standard input): csv, ndjson or copy (default: csv or ndjson, detected)")
	urlFlag(c, &o.URL, &o.As)
	f.StringVar(&o.State, "state", "", "record progress in this `file`, so that an interrupted import can resume")
	f.StringVar(&o.Refused, "refused", "", "write the refused records to this `file`, with the reasons")
	dsnFlag(c, &flags.dsn, "with --from postgres: PostgreSQL's `URL`")
	f.StringVar(&flags.query, "query", "", "with --from postgres: `SQL` that gives ID, segment and expiry (default: the table users, by ID)")
	f.BoolVar(&o.Replace, "replace", false, "replace the members of each imported segment atomically, after all input is read")
	f.BoolVar(&o.DryRun, "dry-run", false, "show how the first records are read, and post nothing")
	flags.file.define(f)
	flags.zone = zoneFlag(c)
	return c
}

func importUsers(ctx context.Context, o tools.ImportOptions, flags importFlags, path []string) error {
	at, err := flags.zone()
	if err != nil {
		return err
	}
	if o.Replace && o.State != "" {
		return wrongUsage("--replace starts from the beginning after an interruption: leave out --state")
	}
	if flags.from == "postgres" {
		if len(path) > 0 {
			return wrongUsage("unexpected %q: --from postgres reads no file", path[0])
		}
		if err := needDSN(flags.dsn); err != nil {
			return err
		}
		if flags.file != (fileFlags{}) {
			return wrongUsage("--from postgres goes without the flags for files: name and convert the columns with --query")
		}
		o.From = &tools.Table{DSN: flags.dsn, Query: flags.query, Zone: at}
		return tools.Import(ctx, o)
	}
	file, err := openInput(flags.from, path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if sameFile(file, o.Refused) || sameFile(file, o.State) {
		return wrongUsage("%s is what is to be imported: give --refused and --state other files", file.Name())
	}
	if o.From, err = flags.file.source(flags.from, file, at); err != nil {
		return err
	}
	if o.File = file.Name(); file == os.Stdin {
		o.File = "standard input"
	}
	return tools.Import(ctx, o)
}
