package cli

import (
	"context"
	"errors"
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

func exportCommand() *cobra.Command {
	var (
		o      tools.ExportOptions
		format string
	)
	c := &cobra.Command{
		Use: "export", Short: "write the memberships of the copy in PostgreSQL to a file",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := needDSN(o.DSN); err != nil {
				return err
			}
			if format != "ndjson" && format != "csv" {
				return wrongUsage("--format %q: say ndjson or csv", format)
			}
			if o.ForSpreadsheets && format != "csv" {
				return wrongUsage("--for-spreadsheets goes with --format csv")
			}
			o.Out, o.To, o.CSV = c.ErrOrStderr(), c.OutOrStdout(), format == "csv"
			return tools.Export(c.Context(), o)
		},
	}
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL that the cluster copies its users to")
	c.Flags().StringVar(&format, "format", "ndjson", "ndjson or csv")
	c.Flags().BoolVar(&o.ForSpreadsheets, "for-spreadsheets", false, "with --format csv: put an apostrophe before names that a spreadsheet would evaluate or round")
	c.Flags().StringVar(&o.Path, "to", "", "`file` to write, or to replace once all is written (default: standard output)")
	c.Flags().BoolVar(&o.All, "all", false, "include expired memberships")
	return c
}

func verifyCommand() *cobra.Command {
	var (
		o    tools.VerifyOptions
		zone func() (*time.Location, error)
	)
	c := &cobra.Command{
		Use: "verify", Short: "compare the counts with PostgreSQL's: exit status 0 equal, 1 different, 2 unknown",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if err := needDSN(o.DSN); err != nil {
				return err
			}
			if o.Zone, err = zone(); err != nil {
				return err
			}
			o.Out = c.OutOrStdout()
			if err = tools.Verify(c.Context(), o); err != nil && !errors.Is(err, tools.ErrDifferent) {
				err = &undecided{err}
			}
			return err
		},
	}
	urlFlag(c, &o.URL, &o.As)
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL with the table users: the cluster's copy, or what was imported")
	c.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long to wait for PostgreSQL to catch up and for segments to stop changing")
	zone = zoneFlag(c)
	return c
}

// undecided is why a question has got no answer.
type undecided struct{ error }

func (e *undecided) Unwrap() error { return e.error }
