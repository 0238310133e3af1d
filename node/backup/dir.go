package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"headcount/internal/durable"
)

const timeInName = "20060102T150405Z.backup"

// Dir is the backups of one cluster in a directory. It never touches another cluster's backups, so that a new, empty cluster
// cannot delete the backup that it is to be restored from.
type Dir struct {
	Path        string
	Incarnation string
}

// File is a backup that was written.
type File struct {
	Path string `json:"path"`
	At   int64  `json:"at"` // Unix seconds
}

// Prefix returns what the names of the cluster's backups begin with.
func (d Dir) Prefix() string { return fmt.Sprintf("headcount-%.8s-", d.Incarnation) }

// Name returns the file name of a backup that is taken at an instant. Names sort by their instants.
func (d Dir) Name(at time.Time) string { return d.Prefix() + at.UTC().Format(timeInName) }

// TimeOf returns the instant in a file name, and whether the name belongs to a backup of this cluster.
func (d Dir) TimeOf(name string) (at time.Time, ours bool) {
	rest, ours := strings.CutPrefix(name, d.Prefix())
	at, err := time.Parse(timeInName, rest)
	return at, ours && err == nil
}

// List returns the backups, the oldest first.
func (d Dir) List() []File {
	files, _ := d.list()
	return files
}

func (d Dir) list() (whole []File, unfinished []string) {
	entries, _ := os.ReadDir(d.Path) // Add reports what is wrong with the directory
	for _, entry := range entries {
		path := filepath.Join(d.Path, entry.Name())
		if at, ours := d.TimeOf(entry.Name()); ours {
			whole = append(whole, File{path, at.Unix()})
		} else if strings.HasPrefix(entry.Name(), d.Prefix()) && strings.HasSuffix(path, ".part") {
			unfinished = append(unfinished, path)
		}
	}
	return whole, unfinished
}

// Add writes a backup, and then removes the oldest backups until keep are left.
func (d Dir) Add(at time.Time, keep int, write func(io.Writer) error) error {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return err
	}
	older, unfinished := d.list()
	var errs []error
	for _, path := range unfinished {
		errs = append(errs, os.Remove(path))
	}
	if err := durable.ReplacePrivate(filepath.Join(d.Path, d.Name(at)), write); err != nil {
		return err
	}
	for _, file := range older[:max(len(older)+1-keep, 0)] {
		errs = append(errs, os.Remove(file.Path))
	}
	return errors.Join(errs...)
}
