package local

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	"headcount/client"
)

// Join starts one more node, and adds it by the join API. It does not wait until the node has its replicas. With TLS,
// there is no certificate for it.
func (c *Cluster) Join(ctx context.Context) error {
	if c.options.Nodes >= NodesMax {
		return fmt.Errorf("the cluster has %d nodes, and no ports for another", c.options.Nodes)
	}
	c.options.Nodes++
	last := c.options.Nodes - 1
	id, peer := c.ids()[last], fmt.Sprintf("127.0.0.1:%d", c.options.Port+last+NodesMax)
	if err := c.writeConfiguration(); err != nil {
		return err
	}
	if err := c.startNode(id); err != nil {
		return err
	}
	first, err := c.As.Dial(c.URLs()[0], client.Options{})
	if err != nil {
		return err
	}
	defer first.Close()
	for late := time.Now().Add(startTimeout); ; time.Sleep(lookEvery) { // it is refused until the node listens
		if err = first.Join(ctx, id, peer); err == nil {
			return nil
		}
		if time.Now().After(late) || ctx.Err() != nil || c.Failed() != nil {
			return fmt.Errorf("joining %s: %w", id, cmp.Or(c.Failed(), err))
		}
	}
}

// Run runs a command of the cluster's own program against its first node and its database.
func (c *Cluster) Run(ctx context.Context, name string, args ...string) error {
	command := exec.CommandContext(ctx, c.options.Program, append([]string{name, "--url", c.URLs()[0]}, args...)...)
	command.Env = append(os.Environ(), postgresVariable+"="+c.options.Postgres)
	if said, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("headcount %s: %w: %s", name, err, said)
	}
	return nil
}

// Restore stops the nodes, removes their data, restores a backup on the first, and starts all of them. It returns how
// long the restore took, and does not wait until the nodes are ready.
func (c *Cluster) Restore(ctx context.Context, backup string) (took time.Duration, err error) {
	if err := c.wipe(); err != nil {
		return 0, err
	}
	began := time.Now()
	if said, err := exec.CommandContext(ctx, c.options.Program, "restore", "--config", c.configPath(), "--node", c.ids()[0], backup).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("headcount restore: %w: %s", err, said)
	}
	return time.Since(began), c.startNodes()
}

// Rebuild replaces the cluster with one of so many nodes, with further settings. prepare is given their configuration file
// while their data directories are empty. Then they are started. It does not wait until they are ready.
func (c *Cluster) Rebuild(nodes int, settings Settings, prepare func(config string) error) error {
	if err := c.wipe(); err != nil {
		return err
	}
	c.options.Nodes, c.options.Settings = nodes, c.options.Settings.With(settings)
	if err := c.writeConfiguration(); err != nil {
		return err
	}
	if err := prepare(c.configPath()); err != nil {
		return err
	}
	return c.startNodes()
}

// wipe stops the nodes, and removes their data.
func (c *Cluster) wipe() error {
	if err := Stop(c.processes()...); err != nil {
		return err
	}
	for _, id := range c.ids() {
		if err := os.RemoveAll(c.DataDir(id)); err != nil {
			return err
		}
	}
	return nil
}

// Reconfigure stops the nodes, and starts them with further settings and with the URL of a PostgreSQL to copy to. It
// does not wait until they are ready.
func (c *Cluster) Reconfigure(postgresURL string, settings Settings) error {
	if err := Stop(c.processes()...); err != nil {
		return err
	}
	c.options.Postgres, c.options.Settings = postgresURL, c.options.Settings.With(settings)
	if err := c.writeConfiguration(); err != nil {
		return err
	}
	return c.startNodes()
}

// Failed is an error with the last lines of its log if a node has ended.
func (c *Cluster) Failed() error {
	for _, node := range c.processes() {
		if err := node.Failed(); err != nil {
			return err
		}
	}
	return nil
}
