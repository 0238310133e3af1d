package durable

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// private is the mode of every file that may hold user IDs or secrets, whatever the umask, and whatever mode an earlier file
// of that name had. Pipes and devices keep their own.
const private = 0o600

// ReplacePrivate is like [Replace], for a file that only its owner may read.
func ReplacePrivate(path string, write func(io.Writer) error) error {
	return replace(path, private, false, write)
}

// OpenPrivate opens a file for writing that only its owner may read, and creates it if it is missing. It appends to the file,
// or empties it.
func OpenPrivate(path string, appends bool) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, private)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() {
		if info.Mode().Perm()&^private != 0 {
			if err = file.Chmod(private); err != nil {
				err = fmt.Errorf("other accounts could read the file, so give another path: %w", err)
			}
		}
		if err == nil && !appends {
			err = file.Truncate(0)
		}
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
