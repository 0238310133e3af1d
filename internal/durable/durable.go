// Package durable writes files that are whole after a crash, or not there.
package durable

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// Replace replaces the file at path by one that write fills, once that is complete and on
// disk. The new file has a temporary name until then, and the permissions of the old one, or else
// those given. What is not a regular file, such as a pipe, is written to directly.
func Replace(path string, permissions os.FileMode, write func(io.Writer) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	info, err := os.Stat(path)
	exists := err == nil
	if exists && !info.Mode().IsRegular() {
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(file), file.Close())
	}
	if exists {
		permissions = info.Mode().Perm()
	}
	part := fmt.Sprintf("%s.%08x.part", path, rand.Uint32())
	file, err := os.OpenFile(part, os.O_CREATE|os.O_EXCL|os.O_WRONLY, permissions)
	if err != nil {
		return err
	}
	if exists {
		_ = file.Chmod(permissions) // undoes the umask; a file system without permissions may refuse
	}
	if err = write(&syncing{file: file}); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return Rename(part, path) // the error names both files, and the new one is complete
}

// Rename returns when the new name is on disk.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir returns when the names in a directory are on disk.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// syncBytes is how much is written between two syncs: one at the end would hold up a log on the same disk.
const syncBytes = 1 << 20

type syncing struct {
	file     *os.File
	unsynced int
}

func (s *syncing) Write(p []byte) (int, error) {
	n, err := s.file.Write(p)
	if s.unsynced += n; s.unsynced >= syncBytes && err == nil {
		s.unsynced, err = 0, s.file.Sync()
	}
	return n, err
}
