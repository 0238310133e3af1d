package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/s3"
	"headcount/tools/export"
)

const exportHelp = `With --segment, --audience or --saved, the command writes one line for each user, which import --segment can read.

It first waits until PostgreSQL has all acknowledged writes, and then checks each user against the cluster, so that
erased and excluded users are left out. It therefore needs --url too, and a token needs the roles read and monitor.
It fails if the expression excludes a segment without members, or if the export may lack members.`

func exportCommand() *cobra.Command {
	var (
		o                          export.Options
		format                     string
		segments, audiences, saved []string
		asJSON                     bool
	)
	c := &cobra.Command{
		Use: "export", Short: "write all memberships, or the users of a segment or an audience, from PostgreSQL to a file",
		Example: "  headcount export --to all.ndjson\n" +
			"  headcount export --segment sports --format csv\n" +
			`  headcount export --audience '(sports OR "New York") AND NOT optout'`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if err := needDSN(o.DSN); err != nil {
				return err
			}
			if format != "ndjson" && format != "csv" {
				return wrongUsage("--format %q: say ndjson or csv", format)
			}
			if asJSON && format != "ndjson" {
				return wrongUsage("give --json or --format, not both")
			}
			if o.ForSpreadsheets && format != "csv" {
				return wrongUsage("--for-spreadsheets goes with --format csv")
			}
			o.Out, o.To, o.CSV = c.ErrOrStderr(), dataOut(c), format == "csv"
			if o.Expression, err = exportedExpression(segments, audiences, saved); err != nil {
				return err
			}
			switch {
			case o.All && (o.Expression != "" || saved != nil):
				return wrongUsage("--all does not go with --segment, --audience or --saved, which export only unexpired memberships")
			case o.All && o.AllowIncomplete:
				return wrongUsage("--all does not go with --allow-incomplete: the cluster cannot tell whether an expired membership was erased")
			case o.NoWait && c.Flags().Changed("wait"):
				return wrongUsage("give --wait or --no-wait, not both")
			case saved != nil:
				if o.Expression, err = savedExpression(c.Context(), o, saved[0]); err != nil {
					return fmt.Errorf("nothing was exported: %w", err)
				}
			}
			return runExport(c.Context(), o)
		},
	}
	c.Long = c.Short + "\n\n" + exportHelp
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL that the cluster copies its users to")
	urlFlag(c, &o.URL, &o.As)
	f := c.Flags()
	f.StringArrayVar(&segments, "segment", nil, "write the users of the segment with this `title`")
	f.StringArrayVar(&audiences, "audience", nil, "write the users of this `expression`, as for headcount audience")
	f.StringArrayVar(&saved, "saved", nil, "write the users of the saved audience with this `name`")
	f.DurationVar(&o.Wait, "wait", time.Minute, "how long to wait for PostgreSQL to catch up")
	f.BoolVar(&o.NoWait, "no-wait", false, "export what PostgreSQL has now, unchecked, which may include erased and excluded users; only --saved then needs the cluster")
	f.BoolVar(&o.AllowEmptyExclusions, "allow-empty-exclusions", false, allowEmptyUsage)
	f.BoolVar(&o.AllowIncomplete, "allow-incomplete", false, allowIncompleteUsage)
	f.StringVar(&format, "format", "ndjson", "ndjson or csv")
	f.BoolVar(&asJSON, "json", false, "the same as --format ndjson")
	f.BoolVar(&o.ForSpreadsheets, "for-spreadsheets", false, "with --format csv: put an apostrophe before names that a spreadsheet would evaluate or round")
	f.StringVar(&o.Path, "to", "", "`file` or s3://BUCKET/KEY to write; an existing file is replaced only by a complete export (default: standard output)")
	f.BoolVar(&o.All, "all", false, "include expired memberships")
	return c
}

func runExport(ctx context.Context, o export.Options) error {
	if !s3.IsURL(o.Path) {
		return export.Run(ctx, o)
	}
	var summary strings.Builder // is true only once the upload is complete
	url, out := o.Path, o.Out
	err := s3.Replace(ctx, url, func(object io.Writer) error {
		o.Path, o.To, o.Out = "", object, &summary
		return export.Run(ctx, o)
	})
	if err == nil {
		fmt.Fprint(out, &summary)
	}
	return err
}

// savedExpression returns the expression of a saved audience. It never returns an empty expression, which would export everybody.
func savedExpression(ctx context.Context, o export.Options, name string) (string, error) {
	headcount, err := o.As.Dial(o.URL, client.Options{})
	if err != nil {
		return "", err
	}
	defer headcount.Close()
	a, err := headcount.SavedAudience(ctx, name, client.Linearizable())
	if err == nil {
		_, err = audience.Parse(a.Expression)
	}
	return a.Expression, err
}

// exportedExpression returns the expression that --segment or --audience gives, and "" if neither is given. An empty
// value is refused: a variable that is not set must not export everybody.
func exportedExpression(segments, audiences, saved []string) (string, error) {
	switch {
	case len(segments)+len(audiences)+len(saved) > 1:
		return "", wrongUsage("give one --segment, --audience or --saved: to combine segments, write --audience 'a OR b'")
	case len(saved) == 1 && saved[0] == "":
		return "", wrongUsage("--saved is empty: give the name of a saved audience")
	case len(segments) == 1:
		expression := client.Quote(segments[0])
		_, err := audience.Parse(expression)
		if wrong, ok := errors.AsType[*audience.Error](err); ok {
			return "", wrongUsage("--segment %q: %s", segments[0], wrong.Reason)
		}
		return expression, err
	case len(audiences) == 1:
		if _, err := audience.Parse(audiences[0]); err != nil {
			return "", wrongUsage("--audience: %v", err)
		}
		return audiences[0], nil
	}
	return "", nil
}
