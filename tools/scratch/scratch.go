// Package scratch makes temporary files that may hold user IDs. The files have no names, so nothing is left of them when the
// process ends.
package scratch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// File returns an empty temporary file that has no name, so that nothing is left of it however the process ends.
func File() (*os.File, error) {
	file, err := os.CreateTemp("", "headcount-")
	if errors.Is(err, fs.ErrNotExist) && os.Getenv("TMPDIR") == "" { // the container image has no /tmp
		file, err = os.CreateTemp(".", ".headcount-")
	}
	if err != nil {
		return nil, Explain(err)
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, Explain(errors.Join(err, file.Close()))
	}
	return file, nil
}

// Explain adds advice to an error from creating or writing a temporary file.
func Explain(err error) error {
	return fmt.Errorf("writing a temporary file: %w: set TMPDIR to a directory with enough space", err)
}
