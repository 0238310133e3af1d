//go:build linux

package harness

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Settings are what a test may want different in cluster.yml; the zero value is
// the command's own defaults, without PostgreSQL.
type Settings struct {
	Shards       int               // 0: two, so that leaders are spread and bodies are split
	BucketWidth  string            // Go duration
	Cluster      map[string]string // further keys of its section
	TickSchedule string
	PostgresURL  string
	Postgres     map[string]string // further keys of its section
	Raft         map[string]string // further keys of the raft section
	LogLevel     string
	More         string // further sections
}

// WriteFile writes the cluster file that lists the given nodes.
func (c *Cluster) WriteFile(nodes []*Node) string {
	c.T.Helper()
	var y strings.Builder
	fmt.Fprintf(&y, "cluster:\n  name: systemtest\n  shards: %d\n", cmp.Or(c.Settings.Shards, 2))
	if c.Settings.BucketWidth != "" {
		fmt.Fprintf(&y, "  bucket_width: %s\n", c.Settings.BucketWidth)
	}
	for key, value := range c.Settings.Cluster {
		fmt.Fprintf(&y, "  %s: %s\n", key, value)
	}
	fmt.Fprintf(&y, "nodes:\n")
	for _, n := range nodes {
		fmt.Fprintf(&y, "  - id: %s\n    http: %q\n    peer: %q\n    gossip: %q\n    data: %q\n", n.ID, n.HTTP, n.Peer, n.Gossip, n.Data)
		if n.Zone != "" {
			fmt.Fprintf(&y, "    zone: %s\n", n.Zone)
		}
		if n.Listen != "" {
			fmt.Fprintf(&y, "    listen: %s\n", n.Listen)
		}
	}
	if c.Settings.TickSchedule != "" {
		fmt.Fprintf(&y, "tick:\n  schedule: %q\n", c.Settings.TickSchedule)
	}
	if c.Settings.PostgresURL != "" {
		fmt.Fprintf(&y, "postgres:\n  url: %q\n", c.Settings.PostgresURL)
		for key, value := range c.Settings.Postgres {
			fmt.Fprintf(&y, "  %s: %s\n", key, value)
		}
	}
	if len(c.Settings.Raft) > 0 {
		fmt.Fprintf(&y, "raft:\n")
		for key, value := range c.Settings.Raft {
			fmt.Fprintf(&y, "  %s: %s\n", key, value)
		}
	}
	if c.Settings.LogLevel != "" {
		fmt.Fprintf(&y, "log:\n  level: %s\n", c.Settings.LogLevel)
	}
	y.WriteString(c.Settings.More)
	path := filepath.Join(c.Dir, fmt.Sprintf("cluster-of-%d.yml", len(nodes)))
	// As a whole: a node that was started a moment ago may be reading it.
	written := path + ".new"
	if err := errors.Join(os.WriteFile(written, []byte(y.String()), 0o644), os.Rename(written, path)); err != nil {
		c.T.Fatalf("writing the cluster file: %v", err)
	}
	return path
}
