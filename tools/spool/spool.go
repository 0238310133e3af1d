// Package spool groups records by a key in bounded memory, and keeps their order within each key.
//
// Records gather in memory. When they exceed a bound, those of each key are appended to a temporary file as one
// block, which begins with the place of the key's previous block. So memory holds one place for each key, however long
// the file is, and reading a key reads nothing of the others.
package spool

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"slices"

	"headcount/tools/scratch"
)

// Spool holds records by key. One goroutine uses it.
type Spool struct {
	groups    map[string]*group
	memoryMax int
	inMemory  int      // bytes of all groups' recent records
	file      *os.File // nil while everything fits in memory
	size      int64    // of the file
}

type group struct {
	last   block  // zero: none
	recent []byte // the records after it, each behind its length
}

// block is a place in the file. What is there begins with the block before it, in linkBytes.
type block struct{ offset, size int64 }

const linkBytes = 16

// New returns a spool that keeps about memoryMax bytes of records in memory.
func New(memoryMax int) *Spool { return &Spool{groups: map[string]*group{}, memoryMax: memoryMax} }

// Add appends a copy of a record to those of a key.
func (s *Spool) Add(key string, record []byte) error {
	g := s.groups[key]
	if g == nil {
		g = &group{}
		s.groups[key] = g
	}
	before := len(g.recent)
	if cap(g.recent)-before <= len(record) {
		g.recent = slices.Grow(g.recent, min(before, s.memoryMax-s.inMemory)+len(record)) // append would copy it five times over
	}
	g.recent = append(binary.AppendUvarint(g.recent, uint64(len(record))), record...)
	if s.inMemory += len(g.recent) - before; s.inMemory <= s.memoryMax {
		return nil
	}
	return s.spill()
}

func (s *Spool) spill() (err error) {
	if s.file == nil {
		if s.file, err = scratch.File(); err != nil {
			return err
		}
	}
	to := bufio.NewWriterSize(s.file, 64<<10) // keeps its first error for Flush
	for _, g := range s.groups {
		if len(g.recent) == 0 {
			continue
		}
		link := binary.LittleEndian.AppendUint64(to.AvailableBuffer(), uint64(g.last.offset))
		_, _ = to.Write(binary.LittleEndian.AppendUint64(link, uint64(g.last.size)))
		_, _ = to.Write(g.recent)
		g.last, g.recent = block{s.size, int64(linkBytes + len(g.recent))}, nil
		s.size += g.last.size
	}
	s.inMemory = 0
	if err := to.Flush(); err != nil {
		return scratch.Explain(err)
	}
	return nil
}

// Keys returns the keys that have records, sorted.
func (s *Spool) Keys() []string { return slices.Sorted(maps.Keys(s.groups)) }

// Read calls take with each record of a key, in the order in which the records were added, and stops at the first error. A
// record is valid only during the call of take.
func (s *Spool) Read(key string, take func(record []byte) error) error {
	g := s.groups[key]
	var blocks []block
	for b := g.last; b.size > 0; {
		blocks = append(blocks, b)
		var link [linkBytes]byte
		if _, err := s.file.ReadAt(link[:], b.offset); err != nil {
			return fmt.Errorf("reading the temporary file: %w", err)
		}
		b = block{int64(binary.LittleEndian.Uint64(link[:])), int64(binary.LittleEndian.Uint64(link[8:]))}
	}
	var records []byte
	for _, b := range slices.Backward(blocks) {
		records = slices.Grow(records[:0], int(b.size))[:b.size]
		if _, err := s.file.ReadAt(records, b.offset); err != nil {
			return fmt.Errorf("reading the temporary file: %w", err)
		}
		if err := each(records[linkBytes:], take); err != nil {
			return err
		}
	}
	return each(g.recent, take)
}

func each(records []byte, take func([]byte) error) error {
	for len(records) > 0 {
		size, n := binary.Uvarint(records)
		if err := take(records[n:][:size]); err != nil {
			return err
		}
		records = records[n:][size:]
	}
	return nil
}

// Close frees the temporary file.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // nobody reads it again
	}
}
