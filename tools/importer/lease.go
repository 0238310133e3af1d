package importer

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/upload"
	"headcount/internal/wait"
	"headcount/tools/display"
)

const (
	renewEvery = 30 * time.Second
	// addingLease is long because such an upload holds little memory, and a pipe cannot be read again.
	addingLease = 2 * time.Hour
	// namedAtOnce keeps a request within the 64 KiB that a proxy may allow.
	namedAtOnce = 400
	// lateMin is the delay of an upload or a title that is worth a warning. The input is usually older than that anyway.
	lateMin = 5 * time.Second
)

// lease keeps an import's upload open. It works beside the import, because a source may give nothing for long, and what
// is written meanwhile must stand.
type lease struct {
	begun   chan struct{}  // closed when the next four are set, and [Options.Segment] is named
	upload  *client.Upload // nil if there is none, which only an import that adds may go on with
	absent  error          // why the token or a proxy allows none
	err     error          // why the import cannot begin
	begunAt time.Time      // zero if an earlier run has begun it

	titles    chan string // to be named; closed after the last
	named     chan error  // gets one value when all are, and the next two are set
	lastTitle string
	lastAt    time.Time

	warning sync.Once
	stop    context.CancelFunc
	running sync.WaitGroup
}

// beginLease begins the import's upload in the background. The caller ends the lease with [importer.endLease].
func (m *importer) beginLease(ctx context.Context) {
	l := &lease{begun: make(chan struct{}), titles: make(chan string, listsMax), named: make(chan error, 1)}
	m.lease = l
	ctx, l.stop = context.WithCancel(ctx)
	resumed := m.state.Upload
	l.running.Go(func() {
		l.upload, l.err = m.beginUpload(ctx, resumed)
		switch {
		case !m.o.Replace && isDenied(l.err):
			l.absent, l.err = l.err, nil
		case m.o.Replace && l.err == nil && m.o.Segment != "":
			l.err = l.upload.Renew(ctx, m.o.Segment)
		}
		l.err = withProxyAdvice(l.err)
		if l.upload != nil && l.upload.ID() != resumed {
			l.begunAt = time.Now()
		}
		close(l.begun)
		if l.upload == nil || l.err != nil {
			l.named <- l.err
			return
		}
		l.running.Go(func() { l.renew(ctx) })
		l.named <- withProxyAdvice(l.name(ctx))
	})
}

// isDenied reports whether a node or a proxy does not allow a request.
func isDenied(err error) bool {
	return hasStatus(err, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed)
}

// withProxyAdvice explains the error of a request to /uploads, if a proxy has denied it. A node's own problems have a code.
func withProxyAdvice(err error) error {
	if !isDenied(err) || !hasCode(err, "") {
		return err
	}
	return fmt.Errorf("%w; a proxy blocks /uploads, and a replacement without an upload could undo erasures: "+
		"let the proxy pass /uploads and the paths below it, or give --url the address of a node", err)
}

// beginUpload resumes the upload of an earlier run, or begins a new upload. It returns nil for a stream.
func (m *importer) beginUpload(ctx context.Context, resumed string) (*client.Upload, error) {
	if err := firstAnswer(ctx, m.headcount, firstAnswerMax); err != nil || m.o.Stream {
		return nil, err
	}
	const consequence = "so this run brings back the users in its input who were erased since the earlier run began"
	if resumed != "" {
		u := m.headcount.ResumeUpload(resumed)
		err := u.Renew(ctx)
		if err == nil {
			return u, nil
		}
		if !hasStatus(err, http.StatusNotFound) {
			return nil, err
		}
		m.say("warning: the upload of the earlier run has ended, %s", consequence)
	} else if m.resumed {
		m.say("warning: the earlier run had no upload, %s", consequence)
	}
	o := client.UploadOptions{Replace: m.o.Replace}
	switch {
	case m.o.State != "":
		o.Lease = upload.LeaseMax * time.Second
	case !m.o.Replace:
		o.Lease = addingLease
	}
	ctx, done := lingering(ctx, time.Second) // to learn the ID, or only its lease could end the upload
	defer done()
	return m.headcount.BeginUpload(ctx, o)
}

// awaitUpload returns once the upload has begun, or it is known that there is none. The state file has it before any
// record is sent, so a run that is killed early is resumed within it too.
func (m *importer) awaitUpload() error {
	<-m.lease.begun
	if m.lease.upload == nil || m.lease.err != nil {
		return m.lease.err
	}
	if delay := m.lease.begunAt.Sub(m.began); delay > lateMin && !m.readsLive() {
		m.say("warning: the cluster took %s to begin the upload, so the import may undo erasures and other writes that were made in that time", delay.Round(time.Second))
	}
	m.state.Upload = m.lease.upload.ID()
	return m.file.save(m.state)
}

// name makes the titles targets of the upload as they come.
func (l *lease) name(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case title, more := <-l.titles:
			if !more {
				return nil
			}
			titles := []string{title}
			for len(l.titles) > 0 && len(titles) < namedAtOnce {
				titles = append(titles, <-l.titles)
			}
			if err := l.upload.Renew(ctx, titles...); err != nil {
				return err
			}
			l.lastTitle, l.lastAt = titles[len(titles)-1], time.Now()
		}
	}
}

// warnOfLateTitle warns if a title was named to the upload late. Call it after [lease.awaitNamed].
func (m *importer) warnOfLateTitle() {
	if delay := m.lease.lastAt.Sub(m.began); delay > lateMin {
		m.say("warning: the import first read the title %q after %s, so it may undo additions and removals that others made in that segment until then: import such a segment by itself, with --segment",
			m.lease.lastTitle, delay.Round(time.Second))
	}
}

// awaitNamed waits until all titles are targets of the upload. Call it once, after the last title.
func (l *lease) awaitNamed() error {
	close(l.titles)
	return <-l.named
}

func (l *lease) renew(ctx context.Context) {
	for wait.Pause(ctx, renewEvery); ctx.Err() == nil; wait.Pause(ctx, renewEvery) {
		_ = l.upload.Renew(ctx) // if the upload has ended, the next write says so
	}
}

// endLease ends the upload, unless a state file has it for the next run.
func (m *importer) endLease(ctx context.Context) {
	l := m.lease
	l.stop()
	l.running.Wait()
	if l.upload == nil || m.state.Upload == l.upload.ID() && m.file.exists() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyTimeout)
	defer cancel()
	if err := l.upload.End(ctx); err != nil {
		m.say("warning: the cluster keeps the upload and its temporary segments until the upload's lease expires: %v", err)
	}
}

// tellLater says what others have written during the import. It fails if the upload has not lasted.
func (m *importer) tellLater(ctx context.Context) error {
	if m.lease.upload == nil {
		return nil
	}
	t, err := m.lease.upload.Tally(ctx)
	switch erasures := display.Counted(t.LaterErasures, "erasure"); {
	case err != nil || t.LaterAdditions+t.LaterRemovals+t.LaterErasures == 0:
	case t.LaterAdditions+t.LaterRemovals > 0:
		m.say("kept %s, %s and %s that others made meanwhile", display.Counted(t.LaterAdditions, "addition"), display.Counted(t.LaterRemovals, "removal"), erasures)
	default:
		m.say("kept %s that others made meanwhile", erasures)
	}
	return err
}

// writeAll writes within the upload, if there is one. Several goroutines may call it.
func (m *importer) writeAll(ctx context.Context, read time.Time, changes iter.Seq[client.Change]) (client.BulkResult, error) {
	if m.o.Stream {
		return m.headcount.WriteHeld(ctx, read, changes)
	}
	if m.lease.upload != nil {
		return m.lease.upload.WriteAll(ctx, changes)
	}
	result, err := m.headcount.WriteAll(ctx, changes)
	if err == nil { // a token that may not write at all needs other advice
		m.lease.warning.Do(func() {
			m.say("warning: this command may undo erasures and other writes that are made while it runs: use a token with the role write, and let proxies pass /uploads (%v)", m.lease.absent)
		})
	}
	return result, err
}
