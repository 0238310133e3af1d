package disk

import (
	"errors"
	"os"
	"syscall"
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
