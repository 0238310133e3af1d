// Package lockfile keeps two processes from using the same files. [Take] fails at once if another process has the lock, and
// [Await] waits for it.
package lockfile

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"syscall"
)

// ErrTaken says that another process, or another part of this one, has the lock.
var ErrTaken = errors.New("in use by another process")

// Lock is a file lock. It is held until it is closed, or until the process ends for any reason.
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

// Await waits for the lock of a file or a directory that exists.
func Await(path string) (*Lock, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("locking %s: %w", path, err)
	}
	return &Lock{file}, nil
}

// Place returns a positive number that identifies the locked file on this machine until the machine restarts. No two locks
// that are held at the same time have the same number, even if one file is a copy of the other.
func (l *Lock) Place() int64 {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has it
	host, _ := os.Hostname()
	if len(boot) > 0 {
		host = "" // a container gets another at each start
	}
	var file syscall.Stat_t
	if syscall.Fstat(int(l.file.Fd()), &file) != nil {
		file.Ino = rand.Uint64()
	}
	sum := fnv.New64a()
	fmt.Fprintln(sum, boot, host, file.Dev, file.Ino)
	return int64(sum.Sum64()>>1 | 1)
}

// Close gives the lock back. Closing the file is not enough: a child process shares all open files between fork and exec.
func (l *Lock) Close() error {
	return errors.Join(syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN), l.file.Close())
}
