package datadir

import (
	"errors"
	"os"
	"path/filepath"

	"headcount/internal/durable"
)

const (
	rebuiltDir  = "rebuilt"
	replacedDir = "replaced" // keeps what was there before
)

// Rebuild gives the directory other groups and another identity, both or neither. seed writes the groups to the
// directory that it is given, and returns the identity. Afterwards d may only be closed.
//
// The new data is written beside the old, its identity last. From then on it is put in place by whichever process
// opens the directory next. Before that, the old data is as it was.
func (d *Dir) Rebuild(seed func(groups string) (*Identity, error)) error {
	rebuilt := filepath.Join(d.Path, rebuiltDir)
	who, err := seed(filepath.Join(rebuilt, groupsDir))
	if err == nil {
		err = os.RemoveAll(filepath.Join(d.Path, replacedDir))
	}
	if err == nil {
		err = who.save(rebuilt)
	}
	return errors.Join(err, finishRebuild(d.Path))
}

// Replaced returns the directory to which [Dir.Rebuild] moves the old data, and whether that directory has Raft groups.
func (d *Dir) Replaced() (path string, hasGroups bool) {
	path = filepath.Join(d.Path, replacedDir)
	_, err := os.Stat(filepath.Join(path, groupsDir))
	return path, err == nil
}

// finishRebuild puts rebuilt data in place if it is complete, and removes it otherwise. It may be interrupted
// anywhere and called again.
func finishRebuild(dir string) error {
	rebuilt, replaced := filepath.Join(dir, rebuiltDir), filepath.Join(dir, replacedDir)
	if _, err := os.Stat(filepath.Join(rebuilt, identityFile)); errors.Is(err, os.ErrNotExist) {
		return os.RemoveAll(rebuilt)
	}
	if err := errors.Join(os.MkdirAll(replaced, 0o700), durable.SyncDir(dir)); err != nil {
		return err
	}
	for _, name := range []string{groupsDir, copyFile, identityFile} {
		if _, err := os.Stat(filepath.Join(rebuilt, name)); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := durable.Rename(filepath.Join(dir, name), filepath.Join(replaced, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err := durable.Rename(filepath.Join(rebuilt, name), filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return os.RemoveAll(rebuilt)
}
