package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/wait"
	"headcount/pg/lag"
)

// Other writes reach PostgreSQL after those that an import has sent before them. So an import stays within this limit of the
// copy.
var aheadMax = lag.Limit{
	Age:        3 * time.Second,
	RecordsMin: 50_000,  // with fewer, a busy cluster would starve the import
	RecordsMax: 250_000, // two full flushes, and a little
}

const askEvery = 50 * time.Millisecond

var errAhead = errors.New("the copy in PostgreSQL is behind; --full-speed would not wait for it")

var errQuarantined = errors.New("all records are imported, but PostgreSQL has refused writes meanwhile, so member lists, which come from PostgreSQL, may lack users: " +
	`see the table "quarantine" for the cause, and release the rows as docs/POSTGRES.md#quarantine says`)

// pace follows how far PostgreSQL has the writes of an import. Any goroutine may use it.
type pace struct {
	mu     sync.Mutex
	window lag.Window[client.Version] // each version covers all that was acknowledged before
	all    client.Version
	stage  client.CopyStage // the last that was heard
}

// note records an acknowledged request.
func (p *pace) note(v client.Version, records int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = p.all.Merge(v)
	if p.stage != client.CopyOff {
		p.window.Add(p.all, int64(records), time.Now())
	}
}

// isAhead reports whether the next request should wait.
func (p *pace) isAhead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stage != client.CopyUnavailable && p.window.IsAhead(p.window.Sent, aheadMax, time.Now())
}

// follow polls the progress of the copy until ctx ends. It takes larger steps while the copy has what it asks for.
func (p *pace) follow(ctx context.Context, headcount *client.Client) {
	for step := 1; ctx.Err() == nil; {
		p.mu.Lock()
		asked := slices.Clone(p.window.Pending[:min(step, len(p.window.Pending))])
		p.mu.Unlock()
		if len(asked) > 0 && p.heard(asked, progressOf(ctx, headcount, asked[len(asked)-1].Version).Stage) && len(asked) == step {
			step *= 2
			continue
		}
		step = 1
		wait.Pause(ctx, askEvery)
	}
}

// heard takes the stage of the first writes, and reports whether the copy has passed them.
func (p *pace) heard(asked []lag.Write[client.Version], stage client.CopyStage) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch p.stage = stage; stage {
	case client.CopyOff:
		p.window.Pending = nil
	case client.CopyChanging, client.CopyDone:
		p.window.Pass(len(asked), time.Now())
		return true
	}
	return false
}

// progressOf takes the copy for off if the token may not ask, or a proxy blocks the question.
func progressOf(ctx context.Context, headcount *client.Client, v client.Version) client.CopyProgress {
	progress, err := headcount.CopyProgress(ctx, client.AtLeast(v))
	switch {
	case hasStatus(err, http.StatusNotFound, http.StatusForbidden):
		return client.CopyProgress{Stage: client.CopyOff}
	case err != nil:
		return client.CopyProgress{Stage: client.CopyUnavailable}
	}
	return progress
}

// describe returns the state of the copy as a text for the progress bar.
func (p *pace) describe() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stage == "" || p.stage == client.CopyOff {
		return ""
	}
	return fmt.Sprintf(" (PostgreSQL has %d of %d)", p.window.Copied, p.window.Sent)
}

// paced runs an import beside its pace, and then waits for the copy if it should.
func (m *importer) paced(ctx context.Context, do func(context.Context) error) error {
	asking, err := m.o.As.Dial(m.o.URL, client.Options{}) // its requests may stay unanswered
	if err != nil {
		return err
	}
	defer asking.Close()
	var following sync.WaitGroup
	defer wait.For(&following)
	beside, stop := context.WithCancel(ctx)
	defer stop()
	following.Go(func() { m.pace.follow(beside, asking) })
	if err := do(ctx); err != nil || !m.o.WaitForCopy {
		return err
	}
	return m.awaitCopy(ctx, asking)
}

func (m *importer) awaitCopy(ctx context.Context, asking *client.Client) error {
	for began := time.Now(); ctx.Err() == nil; wait.Pause(ctx, 5*askEvery) {
		switch progress := progressOf(ctx, asking, m.pace.all); progress.Stage {
		case client.CopyDone:
			if slices.ContainsFunc(progress.Quarantined, m.mayHaveWritten) {
				return errQuarantined
			}
			m.say("PostgreSQL has all imported records (waited %s)", time.Since(began).Round(time.Millisecond))
			return nil
		case client.CopyOff:
			return errors.New("all records are imported, but --wait-for-copy needs a cluster that copies to PostgreSQL, and a token and a proxy that allow GET /copy")
		case client.CopyChanging:
			m.waits(errors.New("PostgreSQL is still emptying or replacing a large segment, of this import or of an earlier change"), 0)
		default:
			m.waits(fmt.Errorf("the copy in PostgreSQL is %s%s", progress.Stage, m.pace.describe()), 0)
		}
	}
	return errors.New("interrupted: all records are imported, and the cluster goes on copying them to PostgreSQL")
}

// mayHaveWritten reports whether refused writes may belong to this import.
func (m *importer) mayHaveWritten(q client.QuarantinedSegment) bool {
	if m.resumed { // the segments of the earlier runs are not known
		earlier := m.began.Sub(m.state.Began) // negative if the clock was set back
		return earlier < 0 || q.AgeSeconds <= earlier.Seconds()+time.Since(m.began).Seconds()
	}
	return (q.Segment == "" || m.written[q.Segment]) && q.AgeSeconds <= time.Since(m.began).Seconds()
}
