// Package durable writes files atomically: after a crash, a file has its old content or all of its new content. See [Replace].
// Files that may hold user IDs are written with [ReplacePrivate] or [OpenPrivate].
package durable

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Replace has write fill a new file, and replaces the file at path with it once the new file is complete and on disk. The
// new file has the permissions of the old one, or the given permissions if there was none. If path is not a regular file,
// such as a pipe, Replace writes to it directly.
//
// The new file has no name while it is written, so a killed process leaves nothing behind. Where the system does not support
// unnamed files, the file has a temporary name, and the next Replace of the path removes any leftover.
func Replace(path string, permissions os.FileMode, write func(io.Writer) error) error {
	return replace(path, permissions, true, write)
}

func replace(path string, permissions os.FileMode, inherits bool, write func(io.Writer) error) error {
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
	if inherits = inherits && exists; inherits {
		permissions = info.Mode().Perm()
	}
	removeAbandoned(path)
	part := partOf(path, rand.Uint32())
	file, name, err := createUnnamed(filepath.Dir(path), permissions)
	if err != nil {
		name = func(string) error { return nil }
		if file, err = os.OpenFile(part, os.O_CREATE|os.O_EXCL|os.O_WRONLY, permissions); err != nil {
			return err
		}
	}
	defer func() { _ = file.Close() }() // after the rename, for the lock; the sync has reported any failure
	_ = lock(file)                      // where there are no locks, nothing counts as abandoned
	if inherits {
		_ = file.Chmod(permissions) // undoes the umask; a file system without permissions may refuse
	}
	if err = write(&syncing{file: file}); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = name(part)
	}
	if err != nil {
		_ = os.Remove(part) // it may have no name; otherwise the next Replace tries again
		return err
	}
	return Rename(part, path) // the error names both files, and the new one is complete
}

func partOf(path string, n uint32) string { return fmt.Sprintf("%s.%08x.part", path, n) }

// lock fails if another open file has the lock. The kernel gives it back when its process ends.
func lock(file *os.File) error { return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// removeAbandoned removes the temporary files of a path that nobody writes any more, as far as it can.
func removeAbandoned(path string) {
	dir, base := filepath.Split(path)
	entries, _ := os.ReadDir(dir + ".")
	for _, entry := range entries {
		n, _ := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(entry.Name(), base+"."), ".part"), 16, 32)
		if entry.Name() != partOf(base, uint32(n)) || !entry.Type().IsRegular() {
			continue
		}
		if file, err := os.OpenFile(dir+entry.Name(), os.O_WRONLY, 0); err == nil {
			if lock(file) == nil {
				_ = os.Remove(file.Name())
			}
			_ = file.Close()
		}
	}
}

// Rename renames a file, and returns once the new name is on disk.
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
