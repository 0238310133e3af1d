// Package disksort sorts more records than fit into memory, by merging sorted runs in a temporary file. A node sorts
// lists with it, because PostgreSQL may have no room for that. It takes about 10 MiB of memory, and 0.2% of the records' size.
package disksort

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"headcount/internal/keysort"
	"headcount/internal/resource"
)

const (
	runBytes    = 8 << 20  // of memory, which are sorted and written together
	bufferBytes = 16 << 10 // for each run, while they are merged
	itemBytes   = 16
	headerBytes = 12 // of a record in the file: its key, and the length of its value
)

// Sorter orders records by key, and those of one key by value. Call Add for each, then Next, and at last Close.
type Sorter struct {
	dir      string
	runBytes int
	reserve  func(diskBytes uint64) uint64
	values   []byte // of the run that is being collected
	items    []item
	file     *os.File // has no name, so it goes with the process
	size     int64
	runs     runs
	merging  bool
}

type item struct {
	key      uint64
	from, to uint32 // in values
}

// New returns a Sorter whose file is in dir, or in the system's temporary directory if dir is "".
func New(dir string) *Sorter { return &Sorter{dir: dir, runBytes: runBytes, reserve: reserve} }

// Add copies a record.
func (s *Sorter) Add(key uint64, value []byte) error {
	s.items = append(s.items, item{key, uint32(len(s.values)), uint32(len(s.values) + len(value))})
	s.values = append(s.values, value...)
	if len(s.values)+itemBytes*len(s.items) < s.runBytes {
		return nil
	}
	return s.writeRun()
}

func (s *Sorter) writeRun() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, "members-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	if err := s.checkRoom(); err != nil {
		return err
	}
	s.items = keysort.Sort(s.items, func(it item) uint64 { return it.key }, func(a, b item) int {
		if a.key != b.key {
			return cmp.Compare(a.key, b.key)
		}
		return bytes.Compare(s.values[a.from:a.to], s.values[b.from:b.to])
	})
	out := bufio.NewWriterSize(s.file, 1<<16)
	for _, it := range s.items {
		header := binary.BigEndian.AppendUint64(out.AvailableBuffer(), it.key)
		_, _ = out.Write(binary.BigEndian.AppendUint32(header, it.to-it.from)) // Flush returns the error
		_, _ = out.Write(s.values[it.from:it.to])
	}
	length := int64(len(s.values) + headerBytes*len(s.items))
	s.runs = append(s.runs, &run{in: bufio.NewReaderSize(io.NewSectionReader(s.file, s.size, length), bufferBytes)})
	s.size, s.items, s.values = s.size+length, s.items[:0], s.values[:0]
	return out.Flush()
}

// checkRoom leaves a reserve free, because a node that cannot write its log exits.
func (s *Sorter) checkRoom() error {
	disk, known := resource.Disk(cmp.Or(s.dir, os.TempDir()))
	if !known { // the write will tell
		return nil
	}
	if uint64(disk.Free) < s.reserve(uint64(disk.Size)) {
		return &fs.PathError{Op: "sort a list in", Path: s.dir, Err: errNoRoom}
	}
	return nil
}

var errNoRoom = errors.New("the node's disk is nearly full: give it more space")

func reserve(diskBytes uint64) uint64 { return min(diskBytes/10, 1<<30) }

// Next returns the value of the next record, which is valid until the next call, or [io.EOF].
func (s *Sorter) Next() ([]byte, error) {
	advance := s.advance
	if !s.merging {
		advance = s.beginMerge
	}
	if err := advance(); err != nil {
		return nil, err
	}
	if len(s.runs) == 0 {
		return nil, io.EOF
	}
	return s.runs[0].value, nil
}

func (s *Sorter) beginMerge() error {
	if len(s.items) > 0 {
		if err := s.writeRun(); err != nil {
			return err
		}
	}
	s.merging, s.items, s.values = true, nil, nil
	for _, r := range s.runs {
		if err := r.read(); err != nil {
			return err
		}
	}
	heap.Init(&s.runs)
	return nil
}

func (s *Sorter) advance() error {
	if len(s.runs) == 0 {
		return nil
	}
	err := s.runs[0].read()
	if err == io.EOF {
		heap.Pop(&s.runs)
		return nil
	}
	heap.Fix(&s.runs, 0)
	return err
}

// Close frees the file.
func (s *Sorter) Close() {
	if s.file != nil {
		_ = s.file.Close() // nobody needs what is in it
	}
}

// run is a sorted section of the file, and its current record.
type run struct {
	in     *bufio.Reader
	header [headerBytes]byte
	key    uint64
	value  []byte
}

func (r *run) read() error {
	if _, err := io.ReadFull(r.in, r.header[:]); err != nil {
		return err
	}
	length := int(binary.BigEndian.Uint32(r.header[8:]))
	r.key, r.value = binary.BigEndian.Uint64(r.header[:]), slices.Grow(r.value[:0], length)[:length]
	_, err := io.ReadFull(r.in, r.value)
	return err
}

// runs implements [heap.Interface].
type runs []*run

func (h runs) Len() int      { return len(h) }
func (h runs) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runs) Push(r any)   { *h = append(*h, r.(*run)) }

func (h runs) Less(i, j int) bool {
	return h[i].key < h[j].key || h[i].key == h[j].key && bytes.Compare(h[i].value, h[j].value) < 0
}

func (h *runs) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
