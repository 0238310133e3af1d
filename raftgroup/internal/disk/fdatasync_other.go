//go:build !linux

package disk

import "os"

// Fdatasync makes a file durable.
func Fdatasync(f *os.File) error { return f.Sync() }

// WriteOut returns when a part of a file has been handed to the disk.
func WriteOut(file *os.File, _, _ int64) error { return file.Sync() }
