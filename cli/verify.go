package cli

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"headcount/tools/verify"
)

func verifyCommand() *cobra.Command {
	var (
		o      verify.Options
		asJSON bool
		zone   func() (*time.Location, error)
	)
	c := &cobra.Command{
		Use: "verify", Short: "check that the cluster and PostgreSQL have the same members and expiries",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if err := needDSN(o.DSN); err != nil {
				return err
			}
			if o.Zone, err = zone(); err != nil {
				return err
			}
			if o.Out = c.OutOrStdout(); asJSON {
				o.Out, o.JSON = c.ErrOrStderr(), o.Out
			}
			if err = verify.Run(c.Context(), o); err != nil && !errors.Is(err, verify.ErrDifferent) {
				err = &undecided{err}
			}
			return err
		},
	}
	c.Long = c.Short + "\n\nThe exit status is 0 if all segments are equal, 1 if some differ, and 2 if they could not be compared.\n" +
		"A segment is \"not decided\" if it kept changing, or if PostgreSQL did not catch up within --wait."
	urlFlag(c, &o.URL, &o.As)
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL with the table users: the cluster's own copy, or a database that you imported from")
	c.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long to wait for PostgreSQL to catch up and for segments to stop changing")
	c.Flags().BoolVar(&o.CloseGaps, "close-gaps", false, "if every membership is equal, record that PostgreSQL lacks no writes, which ends the finding postgres-gap")
	c.Flags().BoolVar(&o.CountsOnly, "counts", false, "compare only the counts, which is faster, but misses wrong expiries, and wrong members if the counts are equal")
	c.Flags().StringVar(&o.Query, "query", "", "`SQL` that selects ID, segment and expiry, in place of the table users")
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON, and the report on standard error")
	zone = zoneFlag(c)
	return c
}

// undecided is the error of a verify that could not compare.
type undecided struct{ error }

func (e *undecided) Unwrap() error { return e.error }
