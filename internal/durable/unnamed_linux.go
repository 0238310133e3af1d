package durable

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed makes a file in a directory, of which nothing is left if the process ends before it calls name. Not every
// file system can do that.
func createUnnamed(dir string, permissions os.FileMode) (_ *os.File, name func(path string) error, _ error) {
	file, err := os.OpenFile(dir, unix.O_TMPFILE|os.O_WRONLY, permissions)
	if err != nil {
		return nil, nil, err
	}
	self := fmt.Sprint("/proc/self/fd/", file.Fd())
	if _, err := os.Stat(self); err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, func(path string) error {
		return os.NewSyscallError("linkat", unix.Linkat(unix.AT_FDCWD, self, unix.AT_FDCWD, path, unix.AT_SYMLINK_FOLLOW))
	}, nil
}
