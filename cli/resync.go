package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
)

// resyncTellEvery is how often progress is printed while the step stays the same.
const resyncTellEvery = 5 * time.Second

func resyncCommand() (c *cobra.Command) {
	var force bool
	c = ask("resync", "make the cluster equal to PostgreSQL, after restore or recover; writes are refused while it loads", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, _ []string) (any, error) {
			done, err := headcount.Resync(ctx, force, tellResync(c.ErrOrStderr()))
			for _, warning := range done.Warnings {
				fmt.Fprintln(c.ErrOrStderr(), "warning:", warning)
			}
			return resyncSummary(done), err
		})
	c.Flags().BoolVar(&force, "force", false, "go on although PostgreSQL has a gap, far fewer memberships, quarantined writes, or suppressions under another hash key")
	return c
}

func tellResync(out io.Writer) func(client.ResyncProgress) {
	var step string
	var told time.Time
	return func(p client.ResyncProgress) {
		if p.Step == "comparing" { // it alternates with waiting until PostgreSQL has the outbox
			p.Step = "waiting"
		}
		if p.Step == step && time.Since(told) < resyncTellEvery {
			return
		}
		switch step, told = p.Step, time.Now(); step {
		case "waiting":
			if p.SegmentsTotal == 0 {
				fmt.Fprintln(out, "waiting until PostgreSQL has the whole outbox and has counted its rows; after that, writes are refused")
			} else {
				fmt.Fprintln(out, "waiting until PostgreSQL has the last writes; writes are refused")
			}
		case "suppressions":
			fmt.Fprintf(out, "suppressions: %d\n", p.Suppressions)
		default:
			fmt.Fprintf(out, "segments: %d of %d, memberships: %d of %d\n", p.Segments, p.SegmentsTotal, p.Memberships, p.MembershipsTotal)
		}
	}
}

func resyncSummary(p client.ResyncProgress) string {
	lines := []string{fmt.Sprintf("the cluster is equal to PostgreSQL; memberships: %d, segments: %d, emptied segments: %d, suppressions: %d",
		p.Memberships, p.Segments-p.Emptied, p.Emptied, p.Suppressions)}
	if p.Erased > 0 {
		lines = append(lines, fmt.Sprintf("suppressed users who had rows in PostgreSQL, and were erased there again: %d", p.Erased))
	}
	if p.Skipped > 0 {
		lines = append(lines, fmt.Sprintf("rows that were left out, because the cluster takes no such name or expiry: %d", p.Skipped))
	}
	return strings.Join(lines, "\n")
}
