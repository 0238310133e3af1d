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

	"headcount/client"
	"headcount/internal/config"
	"headcount/node"
	"headcount/node/backup"
	"headcount/pgsink"
)

const mayBeMissing = `Recovery makes this node a new cluster of one, with the data that is listed below.
- Writes that only the other nodes had are lost: the most recent writes, or all writes since this node went down or was cut off.
- Erasures may be among the lost writes. Afterwards, headcount resync restores the lost writes that had reached PostgreSQL.
- Writes whose outcome was unknown may take effect.
- The other nodes can join only with empty data directories. If one of them has later entries, recover that node instead.
`

const resyncNext = `The cluster lacks later writes and erasures. With PostgreSQL, it refuses writes, lookups and lists until you run
headcount resync. Do that once all nodes are ready. Without PostgreSQL, users who were erased after this data was saved
are back: repeat those erasures and suppressions yourself.
`

func restoreCommand() *cobra.Command {
	var from, dsn string
	var spread bool
	c := offlineCommand("restore [FILE]", "create a new cluster from a backup or from PostgreSQL",
		func(ctx context.Context, n offlineNode, path []string) error {
			switch {
			case spread:
				return n.restoreShare(ctx, path[0])
			case from != "":
				const next = "The cluster is empty, and refuses writes, lookups and lists, until you run headcount resync. Do that once all nodes are ready.\n"
				return n.restore(next, func() error { return restoreFromPostgres(ctx, n.options, cmp.Or(dsn, n.file.Postgres.URL), n.out) })
			}
			restore := func(r *backup.Reader) error { return node.Restore(n.options, r, tellShards(n.out)) }
			return n.restore(resyncNext, func() error { return readBackup(ctx, path[0], n.out, restore) })
		})
	c.Long = c.Short + "\n\nFILE is a backup: a file, s3://BUCKET/KEY, or - for standard input. Stop all nodes first.\n" +
		"Without --spread, run the command on one node, which needs enough memory for all shards."
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case from == "" && len(args) == 0:
			return wrongUsage("FILE is missing")
		case from != "" && (from != "postgres" || len(args) > 0):
			return wrongUsage("give either a FILE or --from postgres")
		case from != "" && spread:
			return wrongUsage("--spread needs a FILE: --from postgres begins an empty cluster, which fits any node")
		}
		return asInUse(c, args)
	}
	c.Flags().StringVar(&from, "from", "", "give `postgres` if there is no backup: this creates an empty cluster, which headcount resync then fills from PostgreSQL, suppressions included")
	c.Flags().BoolVar(&spread, "spread", false, "restore only the shards that are placed on this node; run the command on every node of the configuration, with the same backup")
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
	if !remains.IsLastKey {
		fmt.Fprintln(out, "warning: the hash key may not be that cluster's, so samples may have other users than before: begin new holdouts")
	}
	return node.RestoreEmpty(o, remains.Incarnation, remains.HashKey)
}

func recoverCommand() *cobra.Command {
	var yes bool
	var to string
	var others []string
	c := offlineCommand("recover", "after a majority of the nodes is lost for good, make a stopped survivor a cluster of one, or back up its data",
		func(ctx context.Context, n offlineNode, _ []string) error {
			if to != "" && yes {
				return wrongUsage("give either --to, which writes a backup, or --yes, which recovers this node")
			}
			if to != "" {
				return n.recoverToBackup(ctx, others, to)
			}
			return n.rebuild(resyncNext, func() error {
				fmt.Fprint(n.out, mayBeMissing)
				if err := node.Recover(ctx, n.options, others, yes, tellShards(n.out)); err != nil || yes {
					return err
				}
				return errors.New("nothing was changed: to recover, run it again with --yes")
			})
		})
	c.Flags().StringArrayVar(&others, "with", nil, "a copy of another surviving node's data `directory`, for shards that this node lacks; may be repeated")
	c.Flags().BoolVar(&yes, "yes", false, "perform the recovery; without this flag, only report what the node has and what may be missing")
	c.Flags().StringVar(&to, "to", "", "do not change the node; write a backup of its data to this `file` or s3://BUCKET/KEY, for restore --spread")
	return c
}

// offlineNode is a stopped node on whose data directory a command works.
type offlineNode struct {
	path    string // of the file
	file    *config.Config
	options node.Options
	out     io.Writer
}

func offlineCommand(use, short string, run func(context.Context, offlineNode, []string) error) *cobra.Command {
	var path, id string
	c := &cobra.Command{
		Use: use, Short: short,
		RunE: func(command *cobra.Command, args []string) error {
			c, self, err := loadNode(path, id)
			if err != nil {
				return err
			}
			if err := checkOwner(self.Data); err != nil {
				return err
			}
			o := nodeOptions(c, self, "", nil, nil, nil, newLogger(config.Log{Level: "warn"}, command.ErrOrStderr()))
			o.Settings = fileSettings(c, true) // the URL may be in the service's environment alone
			return run(command.Context(), offlineNode{path: path, file: c, options: o, out: command.OutOrStdout()}, args)
		},
	}
	c.Flags().StringVar(&path, "config", "cluster.yml", "the cluster's configuration `file`")
	c.Flags().StringVar(&id, "node", "", "ID of this node in the configuration file")
	return c
}

// restore is rebuild for a node without data. It first marks the data directory, so that after a failure the node does not start
// and create an empty cluster.
func (n offlineNode) restore(next string, write func() error) error {
	return n.rebuild(next, func() error {
		if err := node.BeginShare(n.options); err != nil {
			return err
		}
		return write()
	})
}

// rebuild calls write, which gives the node the data directory of a new one-node cluster. next tells the operator what to do once
// that cluster runs.
func (n offlineNode) rebuild(next string, write func() error) error {
	if err := checkStopped(n.file.Nodes); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	fmt.Fprintf(n.out, "done. Do not repeat this on other nodes: start %s, and the other nodes of %s with empty data directories; they join by themselves\n", n.options.Self.ID, n.path)
	n.tellNext(next)
	return nil
}

func (n offlineNode) tellNext(next string) {
	fmt.Fprint(n.out, next)
	if len(n.file.Changes.Webhooks) > 0 {
		fmt.Fprintln(n.out, "No webhook is sent until you run headcount dismiss webhooks-held. Each webhook then begins with a reset message. If this is only a rehearsal, do not dismiss that finding.")
	}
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
		return fmt.Errorf("stop all nodes first (running: %s). If a majority of the nodes still has its data, replace the lost nodes with headcount leave and headcount join instead", strings.Join(running, ", "))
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
	c = ask("resync", "take PostgreSQL over and reload the cluster from it, after restore or recover; writes are refused meanwhile", client.Options{AttemptTimeout: changeTimeout},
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
	c.Flags().BoolVar(&force, "force", false, "resync even if PostgreSQL lacks writes (a gap), has far fewer memberships than the cluster, has quarantined writes, or has suppressions or samples from another hash key")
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
		lines = append(lines, fmt.Sprintf("rows that were left out, because the cluster does not accept their ID, title or expiry: %d", p.Skipped))
	}
	return strings.Join(lines, "\n")
}
