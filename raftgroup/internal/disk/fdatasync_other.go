//go:build !linux

package disk

import "os"

// Fdatasync makes a file durable.
func Fdatasync(f *os.File) error { return f.Sync() }

// WriteOut gives the disk what it lacks of a file.
func WriteOut(file *os.File) error { return file.Sync() }
