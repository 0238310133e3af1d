package decode

import (
	"io"

	"headcount/internal/record"
)

// Window is the part of a bulk body that is in memory: buf[start:end] is read from
// the body and not yet cut into records.
//
//	0 <= start <= end <= len(buf)
//
// Records alias buf, so nothing moves in it until [Window.Slide].
type Window struct {
	source     io.Reader
	buf        []byte
	start, end int
	slid       int   // bytes that have left the front
	Err        error // from source; io.EOF at the end of the body
}

// The bounds of a window. It grows beyond ChunkBytesMax only for a record that long, until it can tell that one is
// too long.
const (
	windowBytesMin = 8 << 10
	ChunkBytesMax  = 512 << 10
	WindowBytesMax = record.BytesMax + 1
)

// Reset points the window at the beginning of a body. declared is the body's length in bytes, or -1 if it is unknown. A short
// body gets a small window.
func (w *Window) Reset(source io.Reader, declared int) {
	size := ChunkBytesMax
	if declared >= 0 {
		size = min(max(declared+1, windowBytesMin), ChunkBytesMax)
	}
	if cap(w.buf) < size {
		w.buf = make([]byte, size)
	}
	*w = Window{source: source, buf: w.buf[:size]}
}

func (w *Window) unread() []byte { return w.buf[w.start:w.end] }

// offset is where the unread part begins in the body, in bytes.
func (w *Window) offset() int { return w.slid + w.start }

// Full reports whether the window must slide before it is filled.
func (w *Window) Full() bool { return w.end == len(w.buf) }

// ended reports whether unread is the last part of the body.
func (w *Window) ended() bool { return w.Err == io.EOF }

// Fill reads once more from the body. The window must not be full, and Err must be nil.
func (w *Window) Fill() {
	n, err := w.source.Read(w.buf[w.end:])
	w.end += n
	w.Err = err
}

// Slide moves the unread part to the front, of a larger window if that would leave little room. It overwrites what
// records alias.
func (w *Window) Slide() {
	unread := w.unread()
	if len(unread) > len(w.buf)/2 && len(w.buf) < WindowBytesMax {
		size := min(4*len(w.buf), WindowBytesMax)
		if cap(w.buf) < size {
			w.buf = make([]byte, size)
		}
		w.buf = w.buf[:size]
	}
	w.slid += w.start
	w.end = copy(w.buf, unread)
	w.start = 0
}
