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
erased and excluded users are left out. It therefore needs --url too, and a token needs the roles read and monitor.`

func exportCommand() *cobra.Command {
	var (
		o                          export.AudienceOptions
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
			o.Out, o.To, o.CSV = c.ErrOrStderr(), c.OutOrStdout(), format == "csv"
			if o.Expression, err = exportedExpression(segments, audiences, saved); err != nil {
				return err
			}
			switch given, everybody := c.Flags().Changed, o.Expression == "" && saved == nil; {
			case everybody && (given("url") || given("wait")):
				return wrongUsage("--url and --wait go with --segment, --audience or --saved: to wait before exporting all memberships, run headcount verify")
			case everybody:
			case o.All:
				return wrongUsage("--all does not go with --segment, --audience or --saved, which export only unexpired memberships")
			case o.NoWait && given("wait"):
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
	f.DurationVar(&o.Wait, "wait", time.Minute, "with --segment, --audience or --saved: how long to wait for PostgreSQL to catch up")
	f.BoolVar(&o.NoWait, "no-wait", false, "with --segment, --audience or --saved: export what PostgreSQL has now, without checking it against the cluster; --saved still gets its expression from the cluster")
	f.StringVar(&format, "format", "ndjson", "ndjson or csv")
	f.BoolVar(&asJSON, "json", false, "the same as --format ndjson")
	f.BoolVar(&o.ForSpreadsheets, "for-spreadsheets", false, "with --format csv: put an apostrophe before names that a spreadsheet would evaluate or round")
	f.StringVar(&o.Path, "to", "", "`file` or s3://BUCKET/KEY to write; an existing file is replaced only by a complete export (default: standard output)")
	f.BoolVar(&o.All, "all", false, "include expired memberships")
	return c
}

func runExport(ctx context.Context, o export.AudienceOptions) error {
	switch {
	case s3.IsURL(o.Path):
		var summary strings.Builder // is true only once the upload is complete
		url, out := o.Path, o.Out
		err := s3.Replace(ctx, url, func(object io.Writer) error {
			o.Path, o.To, o.Out = "", object, &summary
			return runExport(ctx, o)
		})
		if err == nil {
			fmt.Fprint(out, &summary)
		}
		return err
	case o.Expression == "":
		return export.Memberships(ctx, o.Options)
	}
	return export.Audience(ctx, o)
}

// savedExpression returns the expression of a saved audience. It never returns an empty expression, which would export everybody.
func savedExpression(ctx context.Context, o export.AudienceOptions, name string) (string, error) {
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
