package memberlists

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"sync"
	"time"

	"headcount/internal/csvsafe"
)

// Format is an encoding of a stream.
type Format uint8

// The formats. An import reads each of them.
const (
	CSV         Format = iota // by the rule of [csvsafe.AppendPlain]
	Spreadsheet               // CSV by the rule of [csvsafe.AppendCell]
	NDJSON
)

var headers = [...]string{CSV: "id\n", Spreadsheet: "\ufeff'id\n", NDJSON: ""}

func (f Format) appendLine(dst, id []byte) []byte {
	switch {
	case f == Spreadsheet:
		dst = csvsafe.AppendCell(dst, string(id))
	case f == CSV:
		dst = csvsafe.AppendPlain(dst, string(id))
	default:
		dst, _ = jsontext.AppendQuote(append(dst, `{"ID":`...), id) // PostgreSQL sends only valid UTF-8
		dst = append(dst, '}')
	}
	return append(dst, '\n')
}

// Stream returns the users of a list without a limit. Call it once. The reader returns [io.EOF] only after the last user.
func (l *List) Stream(f Format) io.ReadCloser {
	l.format = f
	l.stream.batch.WriteString(headers[f])
	return l.stream
}

// Close abandons the list's stream. It is safe to call Close twice, or on a list that is a page.
func (l *List) Close() {
	if l.stream != nil {
		_ = l.stream.Close() // it cannot fail
	}
}

// stream fetches a batch whenever its reader has taken the last. Its snapshot ends with its context, even if the reader
// never comes back.
type stream struct {
	next  nextBatch
	batch bytes.Buffer
	err   error // follows the batch

	ctx      context.Context
	cancel   context.CancelCauseFunc
	stall    *time.Timer // runs between fetches
	stallMax time.Duration
	released chan struct{}

	fetching sync.Mutex // guards the snapshot's connection
}

// nextBatch writes the next part of a stream.
type nextBatch func(context.Context, *bytes.Buffer) (isLast bool, _ error)

var (
	errStalled = fmt.Errorf("the list was broken off because it was not read for %v", stallMax)
	errTooLong = fmt.Errorf("the list was broken off after %v: continue with the last ID as the parameter after, or use headcount export", streamMax)
)

func (db *Database) newStream(ctx context.Context, of *selection, l *List, release func()) (*stream, error) {
	var err error
	if l.cursor, err = of.openAll(ctx); err != nil {
		return nil, err
	}
	return db.startStream(l.nextUsers, release), nil
}

// nextUsers is the [nextBatch] of a list.
func (l *List) nextUsers(ctx context.Context, to *bytes.Buffer) (isLast bool, _ error) {
	err := l.cursor.advance(ctx, func(id []byte, _ int64) error {
		_, err := to.Write(l.format.appendLine(to.AvailableBuffer(), id))
		return err
	})
	if err != nil {
		to.Reset() // it may have only the users of both an old list and a new one
	} else if l.cursor.exhausted {
		err = l.admit(l.cursor.audit(ctx))
	}
	return l.cursor.exhausted, err
}

// startStream calls release when the stream has ended.
func (db *Database) startStream(next nextBatch, release func()) *stream {
	s := &stream{next: next, stallMax: db.stallMax, released: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancelCause(db.ctx)
	s.stall = time.AfterFunc(s.stallMax, func() { s.cancel(errStalled) })
	limit := time.AfterFunc(streamMax, func() { s.cancel(errTooLong) })
	context.AfterFunc(s.ctx, func() {
		s.fetching.Lock()
		defer s.fetching.Unlock()
		s.stall.Stop()
		limit.Stop()
		release()
		close(s.released)
	})
	return s
}

func (s *stream) Read(p []byte) (int, error) {
	for s.batch.Len() == 0 {
		if s.err != nil {
			return 0, s.err
		}
		if s.err = s.fetch(); s.err != nil {
			_ = s.Close() // it cannot fail
		}
	}
	return s.batch.Read(p)
}

func (s *stream) fetch() error {
	s.fetching.Lock()
	defer s.fetching.Unlock()
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	s.stall.Stop()
	defer s.stall.Reset(s.stallMax)
	s.batch.Reset()
	isLast, err := s.next(s.ctx, &s.batch)
	if err != nil { // not wrapped: the EOF of a lost connection must not pass for the end of the list
		return fmt.Errorf("the list is incomplete: %v", cmp.Or(context.Cause(s.ctx), err))
	} else if isLast {
		return io.EOF
	}
	return nil
}

func (s *stream) Close() error {
	s.cancel(io.ErrClosedPipe)
	<-s.released
	return nil
}
