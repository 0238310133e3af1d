package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// SetAside is data that the node does not use, and keeps for an operator to look at.
type SetAside struct {
	Path    string
	Written time.Time // last, of all its files
}

// SetAside lists the data that was set aside: damaged replicas, replicas that are kept for their lost writes, and the data
// that [Dir.Rebuild] has replaced. Entries that cannot be read are left out.
func (d *Dir) SetAside() (all []SetAside) {
	dir := os.DirFS(d.Path)
	damaged, _ := fs.Glob(dir, groupsDir+"/damaged-*") // fails for a bad pattern only
	for group, bar := range d.Bars() {
		if bar.LostAt != 0 {
			damaged = append(damaged, groupsDir+"/"+group)
		}
	}
	for _, name := range append(damaged, replacedDir+"/"+groupsDir) {
		data := SetAside{Path: filepath.Join(d.Path, name)}
		_ = fs.WalkDir(dir, name, func(_ string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return nil
			}
			if info, err := e.Info(); err == nil && info.ModTime().After(data.Written) {
				data.Written = info.ModTime()
			}
			return nil
		})
		if !data.Written.IsZero() {
			all = append(all, data)
		}
	}
	return all
}
