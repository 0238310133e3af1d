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

// WriteOut returns when a part of a file has been handed to the disk. That does not make it durable. Unlike a sync, it
// commits no journal of the file system, which the syncs of other files would wait for.
func WriteOut(file *os.File, offset, bytes int64) error {
	err := unix.SyncFileRange(int(file.Fd()), offset, bytes, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINTR) { // some sandboxes lack it
		return Fdatasync(file)
	}
	return os.NewSyscallError("sync_file_range", err)
}
