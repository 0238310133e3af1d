package source

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
)

const gzipMagic = "\x1f\x8b"

// Gzip may inflate to gzipInflationMax times the bytes that were read so far, or to gzipInflatedFree. Usual exports inflate 3
// to 30 times, a sheet that is padded to Excel's width 800 times, and text that only repeats itself 1,030 times.
const (
	gzipInflationMax = 900
	gzipInflatedFree = 64 << 20 // a million empty rows of 60 columns
)

var errInflates = fmt.Errorf("its gzip inflates to more than %d times its size and more than %d MiB: if you trust it, pipe it in with gzip -dc FILE | headcount import … -",
	gzipInflationMax, gzipInflatedFree>>20)

// gunzip returns what gzip inflates to. It first tries the bytes that gzipInflatedFree covers, so that the free
// allowance of a bomb is not read as records. A stream cannot wait for them.
func (f *File) gunzip(packed *bufio.Reader) (io.Reader, error) {
	if !f.Stream {
		begin, err := packed.Peek(gzipInflatedFree / gzipInflationMax)
		if err != nil && err != io.EOF {
			return nil, err
		}
		if trial, err := newInflater(bytes.NewReader(begin)); err == nil {
			if _, err := io.Copy(io.Discard, trial); errors.Is(err, errInflates) { // any other comes again in its turn
				return nil, err
			}
		}
	}
	return newInflater(packed)
}

// inflater reads gzip within the limit.
type inflater struct {
	from             *gzip.Reader
	packed, inflated int64
}

func newInflater(packed io.Reader) (*inflater, error) {
	i := new(inflater)
	var err error
	i.from, err = gzip.NewReader(reader(func(p []byte) (int, error) {
		n, err := packed.Read(p)
		i.packed += int64(n)
		return n, err
	}))
	if err != nil {
		return nil, fmt.Errorf("unpacking gzip: %w", err)
	}
	return i, nil
}

func (i *inflater) Read(p []byte) (int, error) {
	n, err := i.from.Read(p)
	i.inflated += int64(n)
	switch {
	case i.inflated > max(gzipInflationMax*i.packed, gzipInflatedFree):
		return 0, errInflates
	case err != nil && err != io.EOF:
		return n, fmt.Errorf("unpacking gzip: %w: is the file complete?", err)
	}
	return n, err
}
