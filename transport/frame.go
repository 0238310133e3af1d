package transport

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"
)

// A connection counts as busy for busyFlushes after it had busyRequests open at once. Requests come in bursts, and the
// first one of a burst finds no other open yet.
const (
	busyRequests = 2
	busyFlushes  = 16
)

// writeTimeMin is the least time that a write gets, even past its request's deadline: a failed write fails all requests on the
// connection.
const writeTimeMin = 250 * time.Millisecond

// frameWriter writes the frames of many goroutines to a connection. A goroutine that gets an error must close the connection.
type frameWriter struct {
	conn net.Conn

	mu       sync.Mutex
	buf      *bufio.Writer
	flushing bool // a goroutine is about to flush
	busyFor  int  // flushes
}

func newFrameWriter(conn net.Conn) *frameWriter {
	return &frameWriter{conn: conn, buf: bufio.NewWriterSize(conn, 64<<10)}
}

// write sends a frame, until a deadline. open is how many requests the connection has open. On a busy connection, write yields
// first, and the frames that come meanwhile share its system call.
func (w *frameWriter) write(until time.Time, open int, id uint64, kind byte, payload []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.conn.SetWriteDeadline(time.Now().Add(max(time.Until(until), writeTimeMin))); err != nil {
		return err
	}
	if open >= busyRequests {
		w.busyFor = busyFlushes
	}
	head := append(binary.LittleEndian.AppendUint64(w.buf.AvailableBuffer(), id), kind)
	_, _ = w.buf.Write(binary.LittleEndian.AppendUint32(head, uint32(len(payload)))) // it keeps an error
	if _, err := w.buf.Write(payload); err != nil || w.flushing {
		return err
	}
	if w.busyFor > 0 {
		w.busyFor--
		w.flushing = true
		w.mu.Unlock()
		runtime.Gosched()
		w.mu.Lock()
		w.flushing = false
	}
	return w.buf.Flush()
}

// How long a read from a peer waits.
const (
	stallMax = 5 * time.Second // within a frame, whose writer gives up after writeTimeout
	idleMax  = 5 * time.Minute // between frames, and in a tunnel
)

// frameReader reads the frames of a connection, with a deadline.
type frameReader struct {
	source timedReader
	buf    *bufio.Reader
}

func newFrameReader(conn net.Conn) *frameReader {
	r := &frameReader{source: timedReader{conn: conn}}
	r.buf = bufio.NewReaderSize(&r.source, 64<<10)
	return r
}

func (r *frameReader) read() (id uint64, kind byte, payload []byte, err error) {
	r.source.wait = idleMax
	if _, err := r.buf.Peek(1); err != nil {
		return 0, 0, nil, err
	}
	r.source.wait = stallMax
	return readFrame(r.buf)
}

// timedReader fails when no byte arrives in time.
type timedReader struct {
	conn net.Conn
	wait time.Duration
}

func (r *timedReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(r.wait)); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}

func readFrame(r io.Reader) (id uint64, kind byte, payload []byte, err error) {
	var head [frameHeaderBytes]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return 0, 0, nil, err
	}
	n := binary.LittleEndian.Uint32(head[9:])
	if n > RequestBytesMax {
		return 0, 0, nil, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", n, RequestBytesMax)
	}
	payload = make([]byte, n)
	_, err = io.ReadFull(r, payload)
	return binary.LittleEndian.Uint64(head[:]), head[8], payload, err
}
