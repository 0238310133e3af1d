package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"headcount/backup"
	"headcount/client"
	"headcount/config"
	"headcount/node"
	"headcount/pgsink"
)

const mayBeMissing = `Recovery makes this node a new cluster of one, with what is listed below.
- Writes that only the other nodes had are lost: the last moment's, or all since this node was down or cut off.
- Erasures may be among them. headcount resync brings back afterwards what PostgreSQL has of those writes.
- Writes whose outcome was unknown may take effect.
- The other nodes can join only with empty data directories. If one of them has later entries, recover that one.
`

const resyncNext = `Users who were erased after this state are back, and suppressions from then are missing, until you run
headcount resync. Do that once all nodes are ready, and before clients write again. Without PostgreSQL, repeat those
erasures yourself.
`

func restoreCommand() *cobra.Command {
	var from, dsn string
	c := rebuildCommand("restore [FILE]", "begin a new cluster from a backup (- for standard input) or from PostgreSQL, on one stopped node",
		func(c *cobra.Command, file *config.Config, o node.Options, path []string) (next string, err error) {
			out := c.OutOrStdout()
			if from != "" {
				return "The cluster is empty until you run headcount resync. Do that once all nodes are ready, and before clients write.\n",
					restoreFromPostgres(c.Context(), o, cmp.Or(dsn, file.Postgres.URL), out)
			}
			return resyncNext, readBackup(c.Context(), path[0], out, func(r *backup.Reader) error { return node.Restore(o, r, tellShards(out)) })
		})
	c.Long = c.Short + "\n\nFILE may be s3://BUCKET/KEY."
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case from == "" && len(args) == 0:
			return wrongUsage("FILE is missing")
		case from != "" && (from != "postgres" || len(args) > 0):
			return wrongUsage("give either a FILE or --from postgres")
		}
		return asInUse(c, args)
	}
	c.Flags().StringVar(&from, "from", "", "`postgres`: there is no backup; begin an empty cluster that can apply PostgreSQL's suppressions")
	dsnFlag(c, &dsn, "the database for --from postgres, in place of postgres.url")
	return c
}

func restoreFromPostgres(ctx context.Context, o node.Options, dsn string, out io.Writer) error {
	if err := needDSN(dsn); err != nil {
		return err
	}
	remains, err := pgsink.ReadRemains(ctx, dsn)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "PostgreSQL has the copy of incarnation %s; suppressions: %d\n", remains.Incarnation, remains.Suppressions)
	return node.RestoreEmpty(o, remains.Incarnation, remains.HashKey)
}

func recoverCommand() *cobra.Command {
	var yes bool
	var others []string
	c := rebuildCommand("recover", "make a stopped node a cluster of one, when a majority is lost for good",
		func(c *cobra.Command, _ *config.Config, o node.Options, _ []string) (next string, err error) {
			fmt.Fprint(c.OutOrStdout(), mayBeMissing)
			if err := node.Recover(c.Context(), o, others, yes, tellShards(c.OutOrStdout())); err != nil || yes {
				return resyncNext, err
			}
			return "", errors.New("nothing was changed: to recover, run it again with --yes")
		})
	c.Flags().StringArrayVar(&others, "with", nil, "a copy of another survivor's data `directory`, for shards that this node lacks; may be repeated")
	c.Flags().BoolVar(&yes, "yes", false, "perform the recovery; without this flag, only report what the node has and what may be missing")
	return c
}

// rebuildCommand returns a command that gives a node the data directory of a new cluster. rebuild returns what is to be
// done once that runs.
func rebuildCommand(use, short string, rebuild func(*cobra.Command, *config.Config, node.Options, []string) (next string, err error)) *cobra.Command {
	var path, id string
	c := &cobra.Command{
		Use: use, Short: short,
		RunE: func(command *cobra.Command, args []string) error {
			c, self, err := loadNode(path, id)
			if err != nil {
				return err
			}
			if err := errors.Join(checkStopped(c.Nodes), checkOwner(self.Data)); err != nil {
				return err
			}
			o := nodeOptions(c, self, "", nil, nil, nil, newLogger(config.Log{Level: "warn"}, command.ErrOrStderr()))
			o.Settings = fileSettings(c, true) // the URL may be in the service's environment alone
			next, err := rebuild(command, c, o, args)
			if err != nil {
				return err
			}
			fmt.Fprintf(command.OutOrStdout(), "done. Do not repeat this on other nodes: start %s, and the other nodes of %s with empty data directories; they join by themselves\n%s", id, path, next)
			if len(c.Changes.Webhooks) > 0 {
				fmt.Fprintln(command.OutOrStdout(), "No webhook is sent until you run headcount dismiss webhooks-held. Each then begins with a reset. In a rehearsal, leave them held.")
			}
			return nil
		},
	}
	c.Flags().StringVar(&path, "config", "cluster.yml", "the cluster's configuration `file`")
	c.Flags().StringVar(&id, "node", "", "which of the file's nodes this is")
	return c
}

// checkStopped keeps a new cluster from being made beside one that works.
func checkStopped(nodes []config.Node) error {
	var running []string
	for _, n := range nodes {
		if conn, err := net.DialTimeout("tcp", n.Peer, time.Second); err == nil {
			_ = conn.Close()
			running = append(running, n.ID)
		}
	}
	if len(running) > 0 {
		return fmt.Errorf("stop all nodes first (running: %s). While a majority has its data, replace the others with leave and join instead", strings.Join(running, ", "))
	}
	return nil
}

// checkOwner keeps root from leaving files that the node cannot open.
func checkOwner(dir string) error {
	if info, err := os.Stat(dir); err == nil && os.Geteuid() == 0 {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
			return fmt.Errorf("%s belongs to another user: run this as that user, with sudo -u '#%d'", dir, stat.Uid)
		}
	}
	return nil
}

// resyncTellEvery is how often progress is printed while the step stays the same.
const resyncTellEvery = 5 * time.Second

func resyncCommand() (c *cobra.Command) {
	var force, dry bool
	c = ask("resync", "make the cluster equal to PostgreSQL, after restore or recover; writes are refused while it loads", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, _ []string) (any, error) {
			run, tell, summary := headcount.Resync, tellResync(c.ErrOrStderr()), resyncSummary
			if dry {
				run, tell, summary = headcount.PlanResync, nil, resyncPlanSummary
			}
			done, err := run(ctx, force, tell)
			verb := "shrank"
			if dry || err != nil {
				verb = "would shrink"
			}
			for _, s := range done.Shrunk {
				c.PrintErrf("warning: %q %s by more than 25%%, from %d to %d\n", s.Title, verb, s.Before, s.After)
			}
			for _, warning := range done.Warnings {
				fmt.Fprintln(c.ErrOrStderr(), "warning:", warning)
			}
			return summary(done), err
		})
	c.Flags().BoolVar(&force, "force", false, "go on although PostgreSQL has a gap, far fewer memberships, quarantined writes, or suppressions under another hash key")
	c.Flags().BoolVar(&dry, "dry-run", false, "only name the segments that would shrink by more than 25%; change nothing, and refuse no writes")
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

func resyncPlanSummary(p client.ResyncProgress) string {
	return fmt.Sprintf("dry run, nothing was changed; memberships to load: %d, segments to load or empty: %d", p.MembershipsTotal, p.SegmentsTotal)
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
