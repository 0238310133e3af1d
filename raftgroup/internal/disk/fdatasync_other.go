//go:build !linux

package disk

import "os"

// Fdatasync makes a file durable.
func Fdatasync(f *os.File) error { return f.Sync() }

// WriteOut writes a file's dirty pages to disk.
func WriteOut(file *os.File) error { return file.Sync() }
