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
	"headcount/tools"
)

const exportHelp = `With --segment or --audience, it writes one line for each user, which import --segment can read. It first waits until
PostgreSQL has what the cluster has, so it needs --url too, and a token needs the roles read and monitor.`

func exportCommand() *cobra.Command {
	var (
		o                   tools.AudienceExportOptions
		format              string
		segments, audiences []string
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
			if o.ForSpreadsheets && format != "csv" {
				return wrongUsage("--for-spreadsheets goes with --format csv")
			}
			o.Out, o.To, o.CSV = c.ErrOrStderr(), c.OutOrStdout(), format == "csv"
			if o.Expression, err = exportedExpression(segments, audiences); err != nil {
				return err
			}
			switch given := c.Flags().Changed; {
			case o.Expression == "" && (given("url") || given("wait")):
				return wrongUsage("--url and --wait go with --segment or --audience: to wait before exporting all memberships, run headcount verify")
			case o.Expression == "":
			case o.All:
				return wrongUsage("--all does not go with --segment or --audience, which are about the present users")
			case o.NoWait && given("wait"):
				return wrongUsage("give --wait or --no-wait, not both")
			}
			return export(c.Context(), o)
		},
	}
	c.Long = c.Short + "\n\n" + exportHelp
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL that the cluster copies its users to")
	urlFlag(c, &o.URL, &o.As)
	f := c.Flags()
	f.StringArrayVar(&segments, "segment", nil, "write the users of the segment with this `title`")
	f.StringArrayVar(&audiences, "audience", nil, "write the users of this `expression`, as for headcount audience")
	f.DurationVar(&o.Wait, "wait", time.Minute, "with --segment or --audience: how long to wait for PostgreSQL to catch up")
	f.BoolVar(&o.NoWait, "no-wait", false, "with --segment or --audience: export what PostgreSQL has, without asking the cluster")
	f.StringVar(&format, "format", "ndjson", "ndjson or csv")
	f.BoolVar(&o.ForSpreadsheets, "for-spreadsheets", false, "with --format csv: put an apostrophe before names that a spreadsheet would evaluate or round")
	f.StringVar(&o.Path, "to", "", "`file` or s3://BUCKET/KEY to write, or to replace once all is written (default: standard output)")
	f.BoolVar(&o.All, "all", false, "include expired memberships")
	return c
}

func export(ctx context.Context, o tools.AudienceExportOptions) error {
	switch {
	case s3.IsURL(o.Path):
		var summary strings.Builder // is true only once the upload is complete
		url, out := o.Path, o.Out
		err := s3.Replace(ctx, url, func(object io.Writer) error {
			o.Path, o.To, o.Out = "", object, &summary
			return export(ctx, o)
		})
		if err == nil {
			fmt.Fprint(out, &summary)
		}
		return err
	case o.Expression == "":
		return tools.Export(ctx, o.ExportOptions)
	}
	return tools.ExportAudience(ctx, o)
}

// exportedExpression returns the expression that --segment or --audience gives, and "" if neither is given. An empty
// value is refused: a variable that is not set must not export everybody.
func exportedExpression(segments, audiences []string) (string, error) {
	switch {
	case len(segments)+len(audiences) > 1:
		return "", wrongUsage("give one --segment or one --audience: to combine segments, write --audience 'a OR b'")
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
