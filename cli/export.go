package cli

import (
	"github.com/spf13/cobra"

	"headcount/tools"
)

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
