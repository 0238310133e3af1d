package api

import (
	"io"

	"headcount/access"
	"headcount/api/internal/decode"
	"headcount/fsm"
	"headcount/internal/schema"
)

// chunkRecordsMax bounds what is handed to [Service.WriteAll] at once, as [decode.ChunkBytesMax] does.
const chunkRecordsMax = 4096

// bulk reads one bulk body chunk by chunk: a chunk is committed before the next is
// read, which is what slows a client down that is faster than the cluster.
//
// A record with a list of segments becomes a change for each, all in one chunk. It is checked whole before that.
//
// It stops at the first chunk that was not applied in full. Waiting for the rest to
// fail too would take long and help nobody: the client repeats the whole.
type bulk struct {
	service     Service              // nil: records are only checked
	expiries    func() schema.Bounds // called once for each chunk
	beforeChunk func()               // called before a chunk is read; grants it its time
	who         *access.Token
	tally       tally

	window   decode.Window
	records  []fsm.Record
	numbers  []uint64 // numbers[i] is the number of records[i] in the body
	statuses []fsm.Status
	titles   [][]byte      // of the last record
	bounds   schema.Bounds // of the chunk being read
}

// reset makes b ready for a body. What it allocated for another is used again.
func (b *bulk) reset(service Service, source io.Reader, declared int) {
	b.service = service
	b.tally.reset()
	b.window.Reset(source, declared)
	b.forget()
}

// forget empties the chunk.
func (b *bulk) forget() {
	b.records, b.numbers = b.records[:0], b.numbers[:0]
}

// run reads the whole body. What became of it is in the tally.
func (b *bulk) run(next decode.Framer) {
	b.begin()
	for !b.tally.stopped() {
		text, found, f := next.Next(&b.window)
		switch found {
		case decode.FrameRecord:
			b.add(text)
		case decode.FrameLong:
			b.tally.number++
			b.tally.reject(b.tally.number, decode.ReasonRecordLong)
		case decode.FrameShort:
			b.readOn()
		case decode.FrameEnd:
			b.flush()
			return
		case decode.FrameBroken:
			b.flush()
			b.tally.breakOff(f)
		}
		if len(b.records) == chunkRecordsMax {
			b.flush()
			b.begin()
		}
	}
}

// begin starts a chunk.
func (b *bulk) begin() {
	b.bounds = b.expiries()
	b.beforeChunk()
}

// add takes one record into the chunk, or rejects it.
func (b *bulk) add(text []byte) {
	b.tally.number++
	b.titles = b.titles[:0]
	change, f := decode.Change(text, b.bounds, &b.titles)
	if f.Found() {
		b.tally.rejectFault(b.tally.number, f)
		return
	}
	if change.Segment != nil {
		b.titles = append(b.titles, change.Segment)
	} else {
		b.tally.listed = true
	}
	for _, title := range b.titles {
		if !b.who.Covers(title) {
			b.tally.forbidden = true
			b.tally.reject(b.tally.number, reasonPrefix(b.who))
			return
		}
	}
	if b.service == nil {
		return
	}
	if len(b.records)+len(b.titles) > chunkRecordsMax {
		if b.flush(); b.tally.stopped() {
			b.tally.number-- // it counts as not read
			return
		}
		b.begin()
	}
	for _, change.Segment = range b.titles {
		b.records = append(b.records, change)
		b.numbers = append(b.numbers, b.tally.number)
	}
}

// readOn brings more of the body into the window. A full window has to be emptied
// first, and so ends the chunk.
func (b *bulk) readOn() {
	switch {
	case b.window.Err != nil:
		b.flush()
		b.tally.readError(b.window.Err)
	case b.window.Full():
		b.flush()
		b.window.Slide()
		b.begin()
	default:
		b.window.Fill()
	}
}

// flush hands the chunk over and waits for what becomes of it.
func (b *bulk) flush() {
	if len(b.records) == 0 {
		return
	}
	if cap(b.statuses) < len(b.records) {
		b.statuses = make([]fsm.Status, chunkRecordsMax)
	}
	statuses := b.statuses[:len(b.records)]
	clear(statuses)
	reached, err := b.service.WriteAll(b.records, statuses)
	b.tally.count(b.records, statuses, b.numbers)
	b.tally.finish(reached, err)
	b.forget()
}
