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
	if m.o.State != "" { // a run that is killed meanwhile is resumed within its upload
		if err := m.awaitUpload(); err != nil {
			return err
		}
	}
	err := m.keepPipes(ctx, files)
	if err == nil {
		err = m.readAhead(ctx, files)
	}
	if err != nil {
		return fmt.Errorf("%w; nothing was imported", m.o.named(interrupted(ctx, err)))
	}
	return nil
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

func (m *importer) readAhead(ctx context.Context, files *source.Files) error {
	m.show(m.newBar(ctx, "checking"), nil)
	defer m.hideBar()
	return files.Check(ctx, func() { m.advance(0) }) // the bar shows bytes
}
