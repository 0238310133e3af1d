package local

import (
	"context"
	"path/filepath"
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
