// Package lockfile keeps two processes from using the same files.
package lockfile

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// ErrTaken says that another process, or another part of this one, has the lock.
var ErrTaken = errors.New("in use by another process")

// Lock is held until it is closed, or until the process ends, however it does.
type Lock struct{ file *os.File }

// Take takes the lock at path, and makes that file if there is none.
func Take(path string) (*Lock, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the lock: %w", err)
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = file.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, ErrTaken
		}
		return nil, fmt.Errorf("locking %s: %w", path, err)
	}
	return &Lock{file}, nil
}

// Close gives the lock back. Closing the file is not enough: a child process shares all open files between fork and exec.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN), l.file.Close())
}
