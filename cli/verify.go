package cli

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"headcount/tools"
)

func verifyCommand() *cobra.Command {
	var (
		o      tools.VerifyOptions
		asJSON bool
		zone   func() (*time.Location, error)
	)
	c := &cobra.Command{
		Use: "verify", Short: "compare members and expiries with PostgreSQL's: exit status 0 equal, 1 different, 2 unknown",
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
			if err = tools.Verify(c.Context(), o); err != nil && !errors.Is(err, tools.ErrDifferent) {
				err = &undecided{err}
			}
			return err
		},
	}
	urlFlag(c, &o.URL, &o.As)
	dsnFlag(c, &o.DSN, "`URL` of the PostgreSQL with the table users: the cluster's copy, or what was imported")
	c.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long to wait for PostgreSQL to catch up and for segments to stop changing")
	c.Flags().BoolVar(&o.CloseGaps, "close-gaps", false, "if all is equal, end the finding postgres-gap")
	c.Flags().BoolVar(&o.CountsOnly, "counts", false, "compare only the counts, which is faster, but misses exchanged members and wrong expiries")
	c.Flags().StringVar(&o.Query, "query", "", "`SQL` that selects ID, segment and expiry, in place of the table users")
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON, and the report on standard error")
	zone = zoneFlag(c)
	return c
}

// undecided is the error of a verify that could not compare.
type undecided struct{ error }

func (e *undecided) Unwrap() error { return e.error }
