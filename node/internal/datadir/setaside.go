package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// SetAside is data that the node does not use, and keeps for a time for an operator to look at.
type SetAside struct {
	Path          string
	Since         time.Time // the last change of anything in it
	HasLostWrites bool      // it may be the only copy of acknowledged writes
}

// SetAside lists the data that was set aside: damaged files, replicas with lost writes whose shard has moved away, and the
// data that [Dir.Rebuild] has replaced.
func (d *Dir) SetAside() (all []SetAside) {
	dir := os.DirFS(d.Path)
	names, _ := fs.Glob(dir, groupsDir+"/damaged-*") // fails for a bad pattern only
	for _, name := range append(names, replacedDir) {
		data := SetAside{Path: filepath.Join(d.Path, name), HasLostWrites: strings.Contains(name, "-lost-")}
		_ = fs.WalkDir(dir, name, func(_ string, e fs.DirEntry, _ error) error { // what cannot be read is still deleted in time
			if e == nil {
				return nil
			}
			if info, err := e.Info(); err == nil && info.ModTime().After(data.Since) {
				data.Since = info.ModTime()
			}
			return nil
		})
		if !data.Since.IsZero() {
			all = append(all, data)
		}
	}
	return all
}
