package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"headcount/internal/access"
	"headcount/internal/config"
	"headcount/internal/secure"
	"headcount/internal/shell"
)

const initHelp = `It creates DIR, which must not exist, with cluster.yml, a certificate authority, tokens for you and for
Prometheus, and a directory for each node to copy to /etc/headcount on its host. Each NODE is ID=HOST:PORT. The port is
that of the clients; the nodes use the two that are 10 and 20 above it. The database is taken from
$` + config.PostgresURLEnv + `. With --add, it adds nodes to a DIR that it has created. See docs/OPERATIONS.md#a-production-cluster.`

const initSettings = `# Keep this file the same on every host. It has the keys that most clusters set, and you can
# ignore all others at first. /usr/share/doc/headcount/cluster.yml explains every key.
cluster:
  name: %q
# Clients connect to the address "http". The nodes reach each other at "peer" and "gossip".
nodes:
  - %s
http:
  tls: require
security:
  certs: /etc/headcount/certs
  peer_tls: require
  tokens_file: /etc/headcount/tokens.yml
write:
  # The memory that each node may use. 0 means the limit of its service or container.
  memory_bytes_max: %q
%s# The URL of the database is in each host's file "environment".
postgres:
  # Bulk loads are slowed so that PostgreSQL stays about this far behind.
  lag_max: 10s
  # How long the rows of expired memberships are kept. 0s keeps them forever.
  retention: %q
backup:
  # Where scheduled backups are written. If this is empty, there are none.
  to: %q
log:
  format: json
`

const initStep = `  # Expiries are rounded up to this step, so that repeated writes do not reach PostgreSQL.
  expiry_step: %q
  expiry_step_applies_to: all
`

// initMemoryMin is below what any node needs.
const initMemoryMin = 64 << 20

// site is what init is told about a cluster.
type site struct {
	name, memory, backupTo, postgres string
	expiryStep, retention            string
	nodes, hosts                     []string
}

func initCommand() *cobra.Command {
	var s site
	var withoutCopy, add bool
	c := &cobra.Command{
		Use: "init DIR NODE...", Short: "write the files of a secured cluster",
		Example: "  headcount init production n1=10.0.0.1:8000 n2=10.0.0.2:8000 n3=10.0.0.3:8000 --memory 8GiB --backup-to /mnt/backups/headcount\n" +
			"  headcount init --add production n4=10.0.0.4:8000",
		RunE: func(c *cobra.Command, args []string) error {
			if add {
				return runInitAdd(c, args[0], args[1:], s.hosts)
			}
			s.nodes = args[1:]
			withoutCopy = withoutCopy || config.WantsNoPostgres()
			if !withoutCopy {
				s.postgres = config.PostgresURLOfEnvironment()
			}
			switch {
			case !c.Flags().Changed("memory") || !c.Flags().Changed("backup-to"):
				return wrongUsage("both --memory and --backup-to are required")
			case s.expiryStep == "" && c.Flags().Changed("expiry-step"):
				return wrongUsage("--expiry-step is empty: leave it out for exact expiries")
			case s.postgres == "" && !withoutCopy:
				return wrongUsage("set %s to the URL of your database, or give --no-postgres. Memberships that are written without a database cannot be copied to one later", config.PostgresURLEnv)
			case strings.ContainsAny(s.postgres, "'\n"):
				return wrongUsage("%s has an apostrophe or a line break: percent-encode it", config.PostgresURLEnv)
			}
			dir, err := filepath.Abs(args[0])
			if err == nil {
				err = os.Mkdir(dir, 0o700)
			}
			if err != nil {
				return fmt.Errorf("%w: nothing was written. Name a new directory", err)
			}
			if err := s.write(dir); err != nil {
				return errors.Join(fmt.Errorf("nothing was written: %w", err), os.RemoveAll(dir))
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "wrote %s: copy each node's directory to its host, and keep the rest secret\n", args[0])
			return err
		},
	}
	c.Long = c.Short + "\n\n" + initHelp
	f := c.Flags()
	f.StringVar(&s.memory, "memory", "", "the `size` of memory that each node may use, such as 8GiB (required). Give 0 to use the memory limit of the node's systemd service or container, if that has one")
	f.StringVar(&s.backupTo, "backup-to", "", "the `place` of scheduled backups: a directory of the hosts, or s3://BUCKET/PREFIX/ (required). Give '' for none")
	f.StringVar(&s.expiryStep, "expiry-step", "", "round all expiries up to this `length` of time, such as 1h, so that repeated writes do not reach PostgreSQL. It sets write.expiry_step, and write.expiry_step_applies_to to all (default: expiries are exact)")
	f.StringVar(&s.retention, "retention", "30d", "delete rows from PostgreSQL that expired more than this `length` of time ago. Give 0s to keep them")
	f.StringVar(&s.name, "name", "production", "the `name` of the cluster")
	f.StringSliceVar(&s.hosts, "host", nil, "further `names` under which clients reach the nodes, such as a load balancer's")
	f.BoolVar(&withoutCopy, "no-postgres", false, "copy to no database, and so have no member lists and no feed")
	f.BoolVar(&add, "add", false, "add the nodes to DIR, with the environment and the further names of its first node")
	return c
}

func runInitAdd(c *cobra.Command, dir string, nodes, names []string) error {
	for _, flag := range []string{"memory", "backup-to", "expiry-step", "retention", "name", "no-postgres"} {
		if c.Flags().Changed(flag) {
			return wrongUsage("--%s does not go with --add: all nodes have the same settings", flag)
		}
	}
	if err := addNodes(dir, nodes, names); err != nil {
		return fmt.Errorf("no node was added: %w", err)
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "added to %s: copy each node's directory to its host, also the old ones, then start the new nodes and run headcount join\n", dir)
	return err
}

func (s site) write(dir string) error {
	c, err := s.writeSettings(filepath.Join(dir, "cluster.yml"))
	if err != nil {
		return err
	}
	certs := secure.Dir(filepath.Join(dir, "certs"))
	if err := certs.MakeAuthority(secure.AuthorityLifetime); err != nil {
		return err
	}
	admin, adminSecret := access.NewToken("admin", access.All|access.Members, "")
	scraper, scraperSecret := access.NewToken("prometheus", access.Monitor, "")
	database := fmt.Sprintf("%s='%s'\n", config.PostgresURLEnv, cmp.Or(s.postgres, config.NoPostgres))
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, "https://"+n.HTTP)
	}
	for name, text := range map[string]string{
		"tokens.yml":       "- " + admin.Entry() + "\n- " + scraper.Entry() + "\n",
		"prometheus.token": scraperSecret + "\n",
		"admin.env":        fmt.Sprintf("export HEADCOUNT_URL=%s HEADCOUNT_CA=%s HEADCOUNT_TOKEN=%s\nexport %s", shell.Quote(strings.Join(urls, ",")), shell.Quote(certs.Authority().Cert), adminSecret, database),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := writeHost(dir, n, s.hosts, serviceVariable(n, c.Nodes)+database); err != nil {
			return err
		}
	}
	return nil
}

// writeSettings writes cluster.yml, and reads it as a node will.
func (s site) writeSettings(path string) (*config.Config, error) {
	entries, err := nodeEntries(s.nodes, nil)
	if err != nil {
		return nil, err
	}
	if s.backupTo != "" && !filepath.IsAbs(s.backupTo) && !strings.HasPrefix(s.backupTo, "s3://") {
		return nil, wrongUsage("--backup-to %q is neither an absolute path nor s3://BUCKET/PREFIX/", s.backupTo)
	}
	if err := checkPostgres(s.postgres); err != nil && !errors.As(err, new(*fs.PathError)) { // only the hosts need have its files
		return nil, err
	}
	step := ""
	if s.expiryStep != "" {
		step = fmt.Sprintf(initStep, s.expiryStep)
	}
	text := fmt.Appendf(nil, initSettings, s.name, strings.Join(entries, "\n  - "), s.memory, step, s.retention, s.backupTo)
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return nil, err
	}
	c, err := config.Load(path)
	if err != nil {
		return nil, wrongUsage("the arguments give a wrong setting: %s", strings.ReplaceAll(err.Error(), path, "cluster.yml"))
	} else if limit := c.Write.MemoryBytesMax; limit > 0 && limit < initMemoryMin {
		return nil, wrongUsage("--memory is only %d bytes: give a unit, as in 8GiB", limit)
	}
	return c, nil
}
