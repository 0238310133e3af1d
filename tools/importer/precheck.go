package importer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/tools/source"
)

const (
	pipeSilent = 15 * time.Second // before an import says that it waits for the end of a pipe
	pipeMax    = 24 * time.Hour   // before it gives up
)

// precheck reads files to their ends before the first write, so that a doubt or a damage leaves the cluster as it was.
func (m *importer) precheck(ctx context.Context, files *source.Files) error {
	hadState := m.state.Upload != ""
	if m.o.State != "" { // a run that is killed meanwhile is resumed within its upload
		if err := m.awaitUpload(); err != nil {
			return err
		}
	}
	read, err := 0, m.keepPipes(ctx, files)
	if err == nil {
		read, err = m.readAhead(ctx, files)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%w; nothing was imported", m.o.named(interrupted(ctx, err)))
	if read == 0 && !hadState && ctx.Err() == nil { // the next run needs other options, which the state file would not take
		err = errors.Join(err, m.file.remove())
	}
	return err
}

func (m *importer) keepPipes(ctx context.Context, files *source.Files) error {
	notice := time.AfterFunc(pipeSilent, func() {
		m.say("waiting: nothing is imported before the pipe ends: if the input is a stream of events, say --stream")
	})
	defer notice.Stop()
	ctx, cancel := context.WithTimeout(ctx, pipeMax)
	defer cancel()
	err := files.KeepPipes(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the pipe has not ended within a day: if the input is a stream of events, say --stream")
	}
	return err
}

func (m *importer) readAhead(ctx context.Context, files *source.Files) (read int, err error) {
	m.show(m.newBar(ctx, "checking"), nil)
	defer m.hideBar()
	err = files.Check(ctx, func() {
		if read++; read%importRecordsMax == 0 {
			m.advance(importRecordsMax)
		}
	})
	return read, err
}
