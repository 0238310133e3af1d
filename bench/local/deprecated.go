package local

import (
	"context"
	"path/filepath"
	"syscall"
	"time"
)

// Build builds this module's program to a file.
//
// Deprecated: Use [Options.Prepare].
func Build(ctx context.Context, file string) error { return build(ctx, file) }

// Dirs are where the nodes keep their data until [Cluster.Stop].
//
// Deprecated: They are somewhere below [Options.Dir].
func (c *Cluster) Dirs() (list []string) {
	for _, id := range c.ids() {
		list = append(list, filepath.Join(c.dir, id))
	}
	return list
}

// Ended is closed when the process has ended.
//
// Deprecated: Use [Process.Failed].
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Stop sends the process SIGTERM and waits for it. It kills a process that outlasts patience, and returns an error then.
//
// Deprecated: Use the function [Stop].
func (p *Process) Stop(patience time.Duration) error { return stop(syscall.SIGTERM, patience, p) }
