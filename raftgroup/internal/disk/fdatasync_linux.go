package disk

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Fdatasync makes a file's data durable, and as much of its metadata as is needed to read the data.
func Fdatasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// WriteOut waits until the disk has taken what it was given of a file before, and gives it the rest. That makes nothing
// durable. Unlike a sync, it commits no journal of the file system, which the syncs of other files would wait for.
func WriteOut(file *os.File) error {
	err := unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINTR) { // some sandboxes lack it
		return Fdatasync(file)
	}
	return os.NewSyscallError("sync_file_range", err)
}
