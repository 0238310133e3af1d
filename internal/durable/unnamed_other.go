//go:build !linux

package durable

import (
	"errors"
	"os"
)

func createUnnamed(string, os.FileMode) (*os.File, func(path string) error, error) {
	return nil, nil, errors.ErrUnsupported
}
