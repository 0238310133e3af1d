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

// WriteOut waits for the file's earlier writeback to finish, and starts writeback of its remaining dirty pages. That makes
// nothing durable. Unlike a sync, it does not commit the file system's journal, which the syncs of other files would wait
// for.
func WriteOut(file *os.File) error {
	err := unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINTR) { // some sandboxes lack it
		return Fdatasync(file)
	}
	return os.NewSyscallError("sync_file_range", err)
}
