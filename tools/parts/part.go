package parts

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"headcount/tools/scratch"
)

// Part is one file of records.
type Part struct {
	Name       string // for people: "out/part-0.csv", or "list.zip: users.csv"
	Size       int64  // in bytes; 0 for a pipe
	IsParquet  bool
	IsWorkbook bool        // .xlsx, within the limits on archives
	Partitions []Partition // of the folders that it is in

	// Open returns the part's bytes. A pipe can be read only once. The result is an [io.ReaderAt] too if OnDisk is set.
	Open   func() (io.ReadCloser, error)
	OnDisk bool
	IsPipe bool
}

// borrowed is a file that the set closes.
type borrowed struct{ *io.SectionReader }

func (borrowed) Close() error { return nil }

// RandomAccess is a file that can be read at any place.
type RandomAccess interface {
	io.ReaderAt
	io.Closer
}

// OpenAt opens a Parquet file or a workbook. A file in an archive is unpacked to a temporary file.
func (p Part) OpenAt() (RandomAccess, error) {
	from, err := p.Open()
	if err != nil {
		return nil, err
	}
	if p.OnDisk {
		return from.(RandomAccess), nil
	}
	defer func() { _ = from.Close() }() // it was only read
	file, _, err := copyAside(from)
	return file, err
}

var manifestHead = regexp.MustCompile(`^\s*\{\s*"entries"\s*:\s*\[\s*(\{\s*"url"|\])`)

// isManifest reports whether the part is the list of files that Redshift writes beside the data. Records may have such a name
// too.
func (p Part) isManifest() bool {
	if p.Size == 0 || !strings.Contains(p.Name, "manifest") {
		return false
	}
	file, err := p.Open()
	if err != nil {
		return false // the reader of the part gets the error
	}
	defer func() { _ = file.Close() }() // it was only read
	head, _ := io.ReadAll(io.LimitReader(file, 128))
	return manifestHead.Match(head)
}

func copyAside(from io.Reader) (*os.File, int64, error) {
	file, err := scratch.File()
	if err != nil {
		return nil, 0, err
	}
	size, err := io.Copy(file, from)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Path == file.Name() {
		err = scratch.Explain(err)
	}
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, size, nil
}
