package importer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/wait"
	"headcount/tools/display"
)

// EraseOptions says which users [Erase] erases. Of the Options, Erase uses URL, As, From, File, Refused, DryRun and Out.
// With WaitForCopy, it also counts the users' rows in PostgreSQL, and checks that they are gone. From gives only IDs: see [source.File.IDsOnly].
type EraseOptions struct {
	Options
	Suppress time.Duration // or [client.Forever]; 0: the users may be added again
}

// eraser is the state of one erasure of many users.
type eraser struct {
	*importer
	suppress time.Duration
	users    *userSet
	rows     *rowCounter // nil unless the command waits for PostgreSQL

	mu      sync.Mutex // for the requests that are under way
	receipt Receipt
	version client.Version
	unknown int64    // users without a membership, and without a row as far as is known
	absent  []string // the first of them
	remain  []string // the first with rows in PostgreSQL
	opted   string   // a title that an audience excludes, and that has lost a member
}

// Erase erases the users of a source. It reads and checks the whole source first, so that a misread file erases nobody. It
// does not slow down for the copy in PostgreSQL, because member lists omit the users whom the cluster has erased. Only
// WaitForCopy has it count their rows first: see [rowCounter].
//
// The receipt is nil unless all users were erased. Erase may return both a receipt and an error, if PostgreSQL still has
// rows of some of the users.
func Erase(ctx context.Context, o EraseOptions) (_ *Receipt, err error) {
	m, err := dialImporter(o.Options)
	if err != nil {
		return nil, err
	}
	defer m.headcount.Close()
	if o.Refused != "" {
		if m.refusals, err = openRefusals(o.Refused, false); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, m.refusals.Close()) }()
	}
	e := &eraser{importer: m, suppress: o.Suppress, users: newUserSet()}
	defer e.users.spool.Close()
	err = m.readUsers(ctx, e.users.add)
	if err == nil && m.read == 0 {
		err = errors.New("the input has no IDs")
	}
	if err != nil {
		return nil, fmt.Errorf("%w; nobody was erased", err)
	}
	if o.DryRun {
		limits, err := askLimits(ctx, o.Options, "write")
		if err = cmp.Or(err, limits.checkErasure(o.Suppress)); err != nil {
			return nil, err
		}
		m.say("dry run: the users of %s would be erased", m.counted(m.read))
		return nil, nil
	}
	if err := e.eraseAll(ctx); err != nil {
		return nil, err
	}
	if o.WaitForCopy {
		err = e.awaitRows(ctx)
	}
	_ = e.headcount.Settle(ctx) // or a request that was given up could erase what is added next; all are erased even if it is interrupted
	return &e.receipt, err
}

func (e *eraser) eraseAll(ctx context.Context) error {
	if err := firstAnswer(ctx, e.headcount, firstAnswerMax); err != nil {
		return err
	}
	if e.o.WaitForCopy {
		e.rows = newRowCounter(ctx, e.headcount, e.read)
	}
	began := time.Now()
	e.show(display.NewBar(e.o.Out, "erasing", e.read), nil)
	err := e.users.eachBatch(ctx, e.eraseBatch)
	e.hideBar()
	switch {
	case err != nil && e.receipt.Users == 0 && errors.Is(err, client.ErrNotApplied):
		return err
	case err != nil:
		return fmt.Errorf("%w; at least %s of the input were erased: run the command again, which does no harm", interrupted(ctx, err), display.Counted(e.receipt.Users, "user"))
	}
	e.receipt.ErasedAt, e.receipt.IDsSHA256 = time.Now().UTC().Truncate(time.Second), hex.EncodeToString(e.users.digest.Sum(nil))
	e.receipt.Suppressed, e.receipt.Postgres = suppressionText(e.suppress), RowsUnchecked
	e.tellErased(time.Since(began))
	return nil
}

func (e *eraser) eraseBatch(ctx context.Context, ids []string) error {
	var hadRows map[string]bool
	if e.rows != nil {
		hadRows = e.rows.add(ctx, ids)
	}
	erasures, version, err := e.headcount.EraseAll(ctx, ids, e.suppress)
	if err != nil {
		return err
	}
	e.goesOn()
	e.advance(len(ids))
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version = e.version.Merge(version)
	for i, erasure := range erasures {
		e.count(ids[i], erasure, hadRows[ids[i]])
	}
	return nil
}

// awaitRows waits until PostgreSQL has the erasures, and fails if it has a row of one of the users all the same.
func (e *eraser) awaitRows(ctx context.Context) error {
	began := time.Now()
	e.show(display.NewBar(e.o.Out, "checking PostgreSQL", e.receipt.Users), nil)
	err := e.users.eachBatch(ctx, e.awaitBatch)
	e.hideBar()
	if err != nil || e.receipt.Remaining > 0 {
		e.receipt.PurgedBy = time.Time{}
	}
	switch {
	case err != nil:
		e.receipt.Postgres = RowsUnchecked
		return fmt.Errorf("all users are erased, but PostgreSQL was not checked: %w", interrupted(ctx, err))
	case e.receipt.Remaining > 0:
		e.receipt.Postgres = RowsRemain
		return fmt.Errorf("all users are erased, but PostgreSQL has rows for %s, such as %q: either these users are members again, which --suppress prevents, "+
			"or PostgreSQL refuses to delete their rows, which headcount status shows", display.Counted(e.receipt.Remaining, "user"), e.remain)
	case e.receipt.Postgres == RowsGone:
		e.say("PostgreSQL has no membership of these users any more (waited %s)", time.Since(began).Round(time.Millisecond))
		if e.receipt.DeletedRows = e.rows.total(); e.receipt.DeletedRows != nil {
			e.say("it has deleted %s, including any that had expired", display.Counted(*e.receipt.DeletedRows, "row"))
		} else {
			e.say("the deleted rows are not counted, because PostgreSQL could not be searched in time before the erasure, or a node is of release 0.7.0")
		}
	}
	e.say("their IDs will be purged from the nodes' disks by %s", e.receipt.PurgedBy.Format(time.RFC3339))
	return nil
}

// askRowsEvery is the pause while the copy is behind.
const askRowsEvery = 250 * time.Millisecond

func (e *eraser) awaitBatch(ctx context.Context, ids []string) error {
	for ; ctx.Err() == nil; wait.Pause(ctx, askRowsEvery) {
		found, err := e.headcount.Remains(ctx, ids, client.AtLeast(e.version))
		switch {
		case err != nil:
			return err
		case found.Stage == client.CopyDone, found.Stage == client.CopyOff:
			e.goesOn()
			e.advance(len(ids))
			e.countRows(found)
			return nil
		case found.Stage == client.CopyChanging:
			e.waits(errors.New("PostgreSQL is still loading, emptying or replacing a large segment"), 0)
		default:
			e.waits(fmt.Errorf("the copy in PostgreSQL is %s", found.Stage), 0)
		}
	}
	return ctx.Err()
}
