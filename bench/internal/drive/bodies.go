package drive

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
)

// Form is how the records of a bulk request are sent.
type Form string

// The forms. All but Array have NDJSON.
const (
	NDJSON Form = "ndjson"
	Array  Form = "array"
	Gzip   Form = "gzip"
	Zstd   Form = "zstd"
	Strict Form = "strict"
)

// Forms lists every form of a bulk request.
var Forms = []Form{NDJSON, Array, Gzip, Zstd, Strict}

// Bodies are bulk requests that are made beforehand, and sent again and again. So a sender that is refused costs the
// machine no more than one that repeats its request would.
type Bodies struct {
	form    Form
	records int // of each
	list    [][]byte
	sent    atomic.Uint64
}

// NewBodies draws about as many memberships as the workload has users.
func NewBodies(w Workload, form Form) *Bodies {
	b := &Bodies{form: form, records: w.Bulk}
	d, batch, now := newDraw(w, 0, zipf(w.Segments)), make([]Membership, w.Bulk), time.Now()
	for range max(w.Users/w.Bulk, 1) {
		for i := range batch {
			batch[i] = d.membership(now)
		}
		b.list = append(b.list, form.encode(w.appendLines(nil, batch)))
	}
	return b
}

func (f Form) encode(lines []byte) []byte {
	switch f {
	case Array:
		return slices.Concat([]byte("["), bytes.ReplaceAll(bytes.TrimSpace(lines), []byte("\n"), []byte(",")), []byte("]"))
	case Gzip:
		return fasthttp.AppendGzipBytes(nil, lines)
	case Zstd:
		return fasthttp.AppendZstdBytes(nil, lines)
	default:
		return lines
	}
}

// Len returns how many different bodies there are.
func (b *Bodies) Len() int { return len(b.list) }

// Open opens connections to the addresses in turn. Their senders post the bodies in turn, and not what their workers draw.
func (b *Bodies) Open(addresses []string) Opener {
	return func(_ context.Context, number int, w Workload) (Sender, error) {
		w.Bulk = b.records
		c := NewConnection(addresses[number%len(addresses)], w, ReplyTimeout)
		c.client.Dial = dialWithSmallBuffer
		switch b.form {
		case Array:
			c.add.Header.SetContentType("application/json")
		case Gzip, Zstd:
			c.add.Header.SetContentEncoding(string(b.form))
		case Strict:
			c.add.SetRequestURI("/users?strict=true")
		case NDJSON:
		}
		return bodySender{c, b}, c.Ready()
	}
}

// sendBufferBytes bounds what the kernel holds of a body that waits. Linux would allow 4 MiB, and hundreds of senders would
// then use up the memory for TCP that they share with the nodes here. All connections would lose packets.
const sendBufferBytes = 128 << 10

func dialWithSmallBuffer(address string) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", address, ReplyTimeout)
	if err != nil {
		return nil, err
	}
	if err := conn.(*net.TCPConn).SetWriteBuffer(sendBufferBytes); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

type bodySender struct {
	*Connection
	bodies *Bodies
}

func (s bodySender) Send(_ []Membership, due time.Time, t *Tally) (pause time.Duration) {
	b := s.bodies
	s.add.SetBodyRaw(b.list[b.sent.Add(1)%uint64(len(b.list))])
	if err := s.do(&s.add); err != nil {
		t.Failed(err)
		return ErrorPause
	}
	_, pause = s.count(b.records, due, t)
	return pause
}
