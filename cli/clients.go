package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/pgsink"
	"headcount/tools/dial"
	"headcount/tools/seed"
)

const healthcheckTimeout = 3 * time.Second

func seedCommand() *cobra.Command {
	var o seed.Options
	c := &cobra.Command{
		Use: "seed", Short: "fill the cluster with random users, or with demonstration data",
		RunE: func(c *cobra.Command, _ []string) error {
			o.Out = c.OutOrStdout()
			return seed.Run(c.Context(), o)
		},
	}
	urlFlag(c, &o.URL, &o.As)
	c.Flags().IntVar(&o.Users, "users", 0, "how many users to post; 0: a random number up to 1,000, or 40,000 with --demo")
	c.Flags().BoolVar(&o.Demo, "demo", false, "post a fixed set of realistic users in overlapping segments, save some audiences, and watch a segment")
	c.Flags().BoolVar(&o.Force, "force", false, "post even if the cluster has segments that this command has not made")
	return c
}

func migrateCommand() *cobra.Command {
	var (
		dsn   string
		steps int
		force bool
	)
	c := &cobra.Command{
		Use: "migrate up|down", ValidArgs: []string{"up", "down"}, Short: "upgrade PostgreSQL's schema to the newest version (up), or revert it to an earlier one (down)",
		RunE: func(c *cobra.Command, way []string) error {
			switch {
			case way[0] != "up" && way[0] != "down":
				return wrongUsage("%q: say migrate up, or migrate down", way[0])
			case way[0] == "up" && c.Flags().Changed("steps"):
				return wrongUsage("--steps is for migrate down: migrate up goes to the newest version")
			case way[0] == "up" && force:
				return wrongUsage("--force is for migrate down: migrate up drops no data")
			}
			if err := needDSN(dsn); err != nil {
				return err
			}
			return migrate(c.Context(), way[0] == "up", dsn, steps, force, c.OutOrStdout())
		},
	}
	dsnFlag(c, &dsn, "PostgreSQL's `URL`")
	c.Flags().IntVar(&steps, "steps", 1, "how many versions to go down")
	c.Flags().BoolVar(&force, "force", false, "go down even if that drops a table or a column with data")
	return c
}

func migrate(ctx context.Context, up bool, dsn string, steps int, force bool, out io.Writer) error {
	var err error
	if up {
		err = pgsink.MigrateUpReporting(ctx, dsn, func(doing string) { fmt.Fprintln(out, doing) })
	} else {
		err = pgsink.MigrateDown(ctx, dsn, steps, force)
	}
	if errors.Is(err, pgsink.ErrHasRows) {
		return fmt.Errorf("%w: to lose it, stop the nodes and give --force", err)
	}
	if err != nil {
		return err
	}
	at, err := pgsink.SchemaVersion(ctx, dsn)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the schema is at version %d\n", at)
	return err
}

func metricsCommand() *cobra.Command {
	return ask("metrics", "print a node's metrics, in the text format of Prometheus", client.Options{},
		func(ctx context.Context, headcount *client.Client, _ []string) (any, error) {
			text, err := headcount.Metrics(ctx)
			return data(strings.TrimSuffix(string(text), "\n")), err
		})
}

const healthcheckEvery = 500 * time.Millisecond

func healthcheckCommand() *cobra.Command {
	var url string
	var wait time.Duration
	var as dial.Credentials
	c := &cobra.Command{
		Use: "healthcheck [URL]", Short: "send a GET request to a URL, and exit with 0 if the response has status 200",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				url = args[0]
			}
			for end := time.Now().Add(wait); ; time.Sleep(healthcheckEvery) {
				err := healthcheck(c.Context(), url, as, c.OutOrStdout())
				if err == nil || c.Context().Err() != nil || !time.Now().Before(end) {
					return err
				}
			}
		},
	}
	c.Flags().StringVar(&url, "url", "http://127.0.0.1:8000/readyz", "the `URL` to request, if no argument gives it")
	c.Flags().DurationVar(&wait, "wait", 0, "retry for up to this long, such as 10m, until the URL answers 200")
	credentialFlags(c, &as)
	return c
}

func healthcheck(ctx context.Context, url string, as dial.Credentials, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, healthcheckTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return wrongUsage("%v", err)
	}
	if request.URL.Scheme == "http" {
		as = dial.Credentials{} // the environment may name files that are not there yet
	}
	trust, err := as.TLS()
	if err != nil {
		return err
	}
	// Not through a proxy of the environment, which containers inherit.
	reply, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(reply.Body, 4096)) // what there is of it helps
		return fmt.Errorf("%s: %s", reply.Status, body)
	}
	_, err = fmt.Fprintln(out, "ok")
	return err
}
