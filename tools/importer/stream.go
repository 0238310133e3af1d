package importer

import (
	"context"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/tools/source"
)

// An upload makes all records count as of the import's beginning, which is right for a list, even one that comes slowly through
// a pipe. The records of a stream are news when they are read, so they are written without an upload, and count as
// of then.

const (
	streamSendEvery = time.Second
	// pipeMax is after how long a pipe is taken for a stream.
	pipeMax = 24 * time.Hour
)

func (m *importer) readsPipe() bool {
	files, ok := m.o.From.(*source.Files)
	return ok && files.HasPipe() && !m.o.Replace
}

// isStream reports whether the records count as of when they are read.
func (m *importer) isStream() bool {
	if !m.o.Stream && time.Since(m.began) > pipeMax && m.readsPipe() {
		m.becameStream.Do(func() {
			m.say("warning: the pipe has been open for a day, so it is taken for a stream: from now on, a record is imported even if its user was erased since the import began")
		})
		return true
	}
	return m.o.Stream
}

// sendInTime sends the records of a stream without waiting for a request to be full, until stop is called.
func (m *importer) sendInTime(ctx context.Context) (stop func()) {
	var sending sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	if m.o.Stream {
		sending.Go(func() {
			wait.Every(ctx, streamSendEvery, func() {
				m.turn.Lock()
				defer m.turn.Unlock()
				_ = m.window.close(nil) // the window keeps the error
			})
		})
	}
	return func() { cancel(); sending.Wait() }
}

// warnOfSuperseded tells at once that a pipe has lost a record, because its report may never come.
func (m *importer) warnOfSuperseded(entries []entry) {
	if entries[0].Order == "" && m.readsPipe() && !m.isStream() {
		m.superseded.Do(func() {
			m.say("warning: %s to %s: a record in this range was skipped as superseded, because its user was erased after the import began: "+
				"if the input is a stream of new events, say --stream", entries[0].place, entries[len(entries)-1].place)
		})
	}
}
