package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"os"
	"sync/atomic"
)

// outboxBlock is a run of whole entries. The open block only grows at its end, so a copy of a block
// stays valid.
type outboxBlock struct {
	outboxPart
	first uint64 // index of the first entry
	last  uint64 // index of the last entry
	from  int64  // the machine's time when the first entry was applied, Unix seconds
	till  int64  // the machine's time when the last entry was applied
	crc   uint32 // CRC32C of the data

	data   []byte // the entries' encodings; nil: they are in the file
	buffer *outboxBuffer
	file   *os.File // see spool
	offset int64
	key    blockKey
}

// outboxBuffer is the memory of a block's data. It is used again after the block is dropped, unless
// a reader was ever given a copy of the block. Otherwise the garbage collector would take a tenth of
// the time of a renewal.
type outboxBuffer struct {
	bytes []byte // empty; nil while a block uses it
	lent  atomic.Bool
}

// sparesMax bounds the buffers that are not in use.
const sparesMax = 16

// beginBlock opens a block with room for at least so many bytes.
func (o *outbox) beginBlock(capacity int) {
	buffer := new(outboxBuffer)
	if n := len(o.spares); n > 0 {
		buffer, o.spares = o.spares[n-1], o.spares[:n-1]
	}
	if cap(buffer.bytes) < capacity {
		buffer.bytes = make([]byte, 0, capacity+capacity/8)
	}
	o.open = outboxBlock{data: buffer.bytes, buffer: buffer}
	o.openAcked, o.openTill = outboxPart{}, 0
	buffer.bytes = nil
}

// endBlock drops a block, and keeps its buffer if it can be used again.
func (o *outbox) endBlock(b *outboxBlock) {
	if b.buffer != nil && !b.buffer.lent.Load() && len(o.spares) < sparesMax {
		b.buffer.bytes = b.data[:0]
		o.spares = append(o.spares, b.buffer)
	}
	*b = outboxBlock{} // readers have a copy
}

// lend returns a copy of the block for a reader. The caller holds the machine's lock, at least shared.
func (b *outboxBlock) lend() outboxBlock {
	if b.buffer != nil {
		b.buffer.lent.Store(true)
	}
	return *b
}

func (b *outboxBlock) append(e outboxEntry) {
	begin := len(b.data)
	if begin == 0 {
		b.first, b.from = e.index, e.time
	}
	b.data = e.append(b.data)
	b.crc = crc32.Update(b.crc, castagnoli, b.data[begin:]) // processors have an instruction for it
	b.last, b.till = e.index, e.time
	b.rows += int64(e.rows)
	b.bytes = int64(len(b.data))
}

func (b *outboxBlock) digest() uint64 {
	return mixAll(b.last, uint64(b.rows), uint64(b.bytes), uint64(b.crc))
}

// read returns the entries' encodings. A file that does not give back what was written
// ends the process: the next start builds it anew.
func (b *outboxBlock) read() []byte {
	if b.data != nil || b.bytes == 0 {
		return b.data
	}
	data := make([]byte, b.bytes)
	if _, err := b.file.ReadAt(data, b.offset); err != nil {
		panic(fmt.Sprintf("fsm: the outbox cannot be read back from disk: %v; a restart builds it anew", err))
	}
	if b.key.crypt(data, data); crc32.Checksum(data, castagnoli) != b.crc {
		panic("fsm: the outbox was damaged on disk; a restart builds it anew")
	}
	return data
}

// outboxEntry is what one entry of the log has for PostgreSQL.
type outboxEntry struct {
	index   uint64
	rows    int
	time    int64  // the machine's time when it was applied, Unix seconds
	records []byte // their encodings, see [AppendRecord]
}

func (e outboxEntry) append(b []byte) []byte {
	for _, v := range [...]uint64{e.index, uint64(e.rows), uint64(e.time), uint64(len(e.records))} {
		b = binary.AppendUvarint(b, v)
	}
	return append(b, e.records...)
}

// outboxEntry reads an entry.
func (d *decoder) outboxEntry() outboxEntry {
	e := outboxEntry{index: d.uvarint(), rows: d.length(1 << 30), time: d.seconds()}
	e.records = d.bytes(d.length(frameBytesMax), frameBytesMax)
	if d.err == nil && e.rows == 0 {
		d.err = errors.New("outbox entry without rows")
	}
	return e
}

// nextOutboxEntry returns the first entry of a block's data and what follows.
func nextOutboxEntry(data []byte) (e outboxEntry, rest []byte) {
	d := decoder{data: data}
	if e = d.outboxEntry(); d.err != nil {
		panic(fmt.Sprintf("fsm: the outbox holds a malformed entry: %v", d.err))
	}
	return e, d.data
}

// entriesOf goes through the entries of a block's data.
func entriesOf(data []byte) iter.Seq[outboxEntry] {
	return func(yield func(outboxEntry) bool) {
		for len(data) > 0 {
			var e outboxEntry
			if e, data = nextOutboxEntry(data); !yield(e) {
				return
			}
		}
	}
}
