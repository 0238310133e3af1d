package cli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"headcount/backup"
	"headcount/config"
	"headcount/node"
)

const mayBeMissing = `Recovery makes this node a new cluster of one, with what is listed below.
- Writes that only the other nodes had are lost: the last moment's, or all since this node was down or cut off.
- Writes whose outcome was unknown may take effect.
- The other nodes can join only with empty data directories. If one of them has later entries, recover that one.
`

func restoreCommand() *cobra.Command {
	return rebuildCommand("restore FILE", "begin a new cluster from a backup (- for standard input), on one stopped node",
		func(c *cobra.Command, o node.Options, path []string) error {
			out := c.OutOrStdout()
			return readBackup(c.Context(), path[0], out, func(r *backup.Reader) error { return node.Restore(o, r, tellShards(out)) })
		})
}

func recoverCommand() *cobra.Command {
	var yes bool
	var others []string
	c := rebuildCommand("recover", "make a stopped node a cluster of one, when a majority is lost for good",
		func(c *cobra.Command, o node.Options, _ []string) error {
			fmt.Fprint(c.OutOrStdout(), mayBeMissing)
			if err := node.Recover(c.Context(), o, others, yes, tellShards(c.OutOrStdout())); err != nil || yes {
				return err
			}
			return errors.New("nothing was changed: to recover, run it again with --yes")
		})
	c.Flags().StringArrayVar(&others, "with", nil, "a copy of another survivor's data `directory`, for shards that this node lacks; may be repeated")
	c.Flags().BoolVar(&yes, "yes", false, "perform the recovery; without this flag, only report what the node has and what may be missing")
	return c
}

// rebuildCommand returns a command that gives a node the data directory of a new cluster.
func rebuildCommand(use, short string, rebuild func(c *cobra.Command, o node.Options, args []string) error) *cobra.Command {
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
			if err := rebuild(command, o, args); err != nil {
				return err
			}
			fmt.Fprintf(command.OutOrStdout(), "done. Do not repeat this on other nodes: start %s, and the other nodes of %s with empty data directories; they join by themselves\n", id, path)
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
