package cli

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"headcount/internal/record"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// importFlags are the flags of import that select and describe the source of the memberships.
type importFlags struct {
	from, dsn, query string

	file fileFlags
	zone func() (*time.Location, error)
}

const importHelp = `FILE may be a file, a folder, a zip archive, s3://BUCKET/KEY, or - for standard input. The command detects the format,
and recognizes columns with names such as id, segment, expires_at and expires_in, so most imports need no flag.
It checks all input before its first write, and stops if it may have misread a file. Try a new file with --dry-run first. See docs/IMPORT.md.`

const importExample = `  headcount import --dry-run users.csv
  headcount import users.csv
  headcount import --segment vip --expires-in 30d --header id ids.txt
  headcount import --from postgres --dsn postgres://localhost/old`

func importCommand() *cobra.Command {
	var (
		o     importer.Options
		flags importFlags
	)
	c := &cobra.Command{
		Use: "import [FILE...]", Short: "load memberships from files or from a PostgreSQL table", Example: importExample,
		RunE: func(c *cobra.Command, path []string) error {
			o.Out = c.OutOrStdout()
			return importUsers(c.Context(), o, flags, path)
		},
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error { return refuseEmptyFlags(c) }
	c.Long = c.Short + "\n\n" + importHelp
	f := c.Flags()
	f.StringVar(&flags.from, "from", "", "`source`: postgres, or the format of FILE (- for standard input): csv, xlsx, parquet, ndjson or copy (default: detected, except copy)")
	urlFlag(c, &o.URL, &o.As)
	f.StringVar(&o.State, "state", "", "record progress in this `file`, so that an interrupted import can resume")
	f.StringVar(&o.Refused, "refused", "", "write the refused records to this `file`, with the reasons")
	dsnFlag(c, &flags.dsn, "with --from postgres: PostgreSQL's `URL`")
	f.StringVar(&flags.query, "query", "", "with --from postgres: `SQL` that gives ID, segment and expiry (default: the table users, by ID)")
	f.BoolVar(&o.Replace, "replace", false, "replace the members of each imported segment atomically, after all input is read")
	shrinkFlag(c, &o.MaxShrink, "with --replace: replace nothing if the count of a segment would fall by more than this `percentage` "+shrinkDefaultUsage)
	f.BoolVar(&o.Stream, "stream", false, "treat the input as a stream of new events: send each record within a second, even if its user was erased after the import began")
	f.BoolVar(&o.FullSpeed, "full-speed", false, "do not slow down for PostgreSQL; other writes then reach PostgreSQL only after the import's backlog")
	f.BoolVar(&o.WaitForCopy, "wait-for-copy", false, "wait until PostgreSQL has all imported records, so that the members can be listed")
	f.BoolVar(&o.DryRun, "dry-run", false, "read and check everything, show the first records, and post nothing")
	flags.file.define(f)
	flags.zone = zoneFlag(c)
	return c
}

func importUsers(ctx context.Context, o importer.Options, flags importFlags, path []string) error {
	at, err := flags.zone()
	if err != nil {
		return err
	}
	if o.Replace && o.State != "" {
		return wrongUsage("--replace starts from the beginning after an interruption: leave out --state")
	}
	if o.Stream && (o.Replace || o.State != "") {
		return wrongUsage("--stream cannot be combined with --replace or --state, which need an input that can be read again: leave one out")
	}
	if o.Replace && flags.file.orderBy != "" {
		return wrongUsage("--replace takes a whole list, whereas --order-by orders single changes: leave one out")
	}
	if o.Replace && flags.file.remove {
		return wrongUsage("--replace keeps only the users of the input, and --remove takes them out: leave one out")
	}
	if o.MaxShrink != nil && !o.Replace {
		return wrongUsage("--max-shrink limits what --replace removes: add --replace, or leave it out")
	}
	if flags.from == "postgres" {
		if len(path) > 0 {
			return wrongUsage("unexpected %q: --from postgres reads no file", path[0])
		}
		if err := needDSN(flags.dsn); err != nil {
			return err
		}
		o.Segment, flags.file.segment = flags.file.segment, ""
		if !reflect.ValueOf(flags.file).IsZero() {
			return wrongUsage("--from postgres cannot be combined with the flags for files, except --segment: name and convert the columns with --query")
		}
		o.From = &source.Table{DSN: flags.dsn, Query: flags.query, Zone: at, Segment: o.Segment}
		return importer.Run(ctx, o)
	}
	if f := &flags.file; !f.remove {
		f.optOuts = importer.Protected(ctx, o)
		if slices.Contains(f.optOuts, f.segment) {
			f.expiresIn = cmp.Or(f.expiresIn, record.NeverText)
		}
	}
	return importFiles(ctx, o, flags, at, path)
}

func importFiles(ctx context.Context, o importer.Options, flags importFlags, zone *time.Location, paths []string) error {
	if !isFileFormat(flags.from) {
		return wrongUsage("--from %q: say postgres, csv, xlsx, parquet, ndjson or copy, or leave it out", flags.from)
	}
	if len(paths) == 0 {
		return wrongUsage("no file: name files or a folder, or - for standard input")
	}
	like, err := flags.file.source(flags.from, zone)
	if err != nil {
		return err
	}
	var files *source.Files
	o.Segment, like.Stream = like.Segment, o.Stream
	err = importer.OpenAndRun(ctx, o, func() (_ source.Source, _ string, err error) {
		if files, err = source.OpenFiles(ctx, paths, *like); err != nil {
			return nil, "", err
		}
		return files, files.Only(), checkInputs(files, o)
	})
	if files != nil {
		files.Close()
	}
	return err
}

func isFileFormat(from string) bool {
	return slices.Contains([]source.Format{source.AnyFormat, source.CSV, source.Workbook, source.Parquet, source.JSON, source.Copy}, source.Format(from))
}

func checkInputs(files *source.Files, o importer.Options) error {
	for _, output := range [...]string{o.Refused, o.State} {
		if output != "" && files.Covers(output) {
			return wrongUsage("%s is part of what is to be imported: give --refused and --state other files, outside the imported folders", output)
		}
	}
	if name := files.Unfinished(); name != "" && o.Replace {
		return fmt.Errorf("%s shows that a job or a copy has not finished, so members may be missing; nothing was replaced: wait for the job to finish, or delete that path if it is a leftover", name)
	}
	for _, name := range files.LeftOut() {
		fmt.Fprintf(o.Out, "left out %s: its name marks it as hidden, unfinished or a backup\n", name)
	}
	return nil
}
