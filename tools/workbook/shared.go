package workbook

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"os"

	"headcount/tools/scratch"
)

// sharedInMemory is the bytes of shared strings that need no file. Those that repeat, such as titles, tend to come first.
const sharedInMemory = 4 << 20

// sharedStrings is the texts of all sheets, which cells refer to by number.
type sharedStrings struct {
	count   uint64
	first   []string
	rest    *os.File
	offsets *os.File // 8 bytes for where each of the rest begins, and for where the last one ends
}

func (b *book) readShared(name string) error {
	d, err := b.open(name)
	if err != nil {
		return err
	}
	s, room := &b.shared, sharedInMemory
	for e := range d.within(element{}) {
		if e.name == "si" {
			text := d.richText(e)
			s.first, s.count = append(s.first, text), s.count+1
			if room -= len(text) + 16; room < 0 {
				err = s.spill(d)
				break
			}
		}
	}
	if err == nil && d.err != io.EOF {
		return d.err
	}
	return err
}

// spill writes the strings that remain to temporary files.
func (s *sharedStrings) spill(d *document) (err error) {
	if s.rest, err = scratch.File(); err != nil {
		return err
	}
	if s.offsets, err = scratch.File(); err != nil {
		return err
	}
	rest, offsets, end := bufio.NewWriter(s.rest), bufio.NewWriter(s.offsets), uint64(0)
	write := func(text string) { // Flush reports the errors
		end += uint64(len(text))
		_, _ = rest.WriteString(text)
		_, _ = offsets.Write(binary.LittleEndian.AppendUint64(offsets.AvailableBuffer(), end))
	}
	write("")
	for e := range d.within(element{}) {
		if e.name == "si" {
			write(d.richText(e))
			s.count++
		}
	}
	if err := cmp.Or(rest.Flush(), offsets.Flush()); err != nil {
		return scratch.Explain(err)
	}
	return nil
}

// at returns the string of a number below count.
func (s *sharedStrings) at(i uint64) (string, error) {
	if i < uint64(len(s.first)) {
		return s.first[i], nil
	}
	var bounds [16]byte
	if _, err := s.offsets.ReadAt(bounds[:], 8*(int64(i)-int64(len(s.first)))); err != nil {
		return "", err
	}
	begin, end := binary.LittleEndian.Uint64(bounds[:]), binary.LittleEndian.Uint64(bounds[8:])
	text := make([]byte, end-begin)
	_, err := s.rest.ReadAt(text, int64(begin))
	return string(text), err
}

func (s *sharedStrings) close() {
	_, _ = s.rest.Close(), s.offsets.Close() // they may be nil, and nothing of them is kept
}
