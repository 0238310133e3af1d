package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/resync"
	"headcount/internal/wait"
)

const (
	// A step is given up after so many failures in a row, which outlast an election and the reports of the run.
	resyncAttemptsMax = 20
	resyncRetryPause  = 500 * time.Millisecond

	// resyncBehindPause is how often PostgreSQL is asked whether it has a mark.
	resyncBehindPause = 50 * time.Millisecond
	// markPatience is how long it may take before the mark is set anew. The answer to a repeated batch may name a later
	// entry, which PostgreSQL never hears of.
	markPatience = 10 * time.Second

	// A cluster that would lose more than half of its memberships, and more than so many, likely has the wrong database.
	resyncLossMin = 1000
)

// resyncRun makes the cluster equal to PostgreSQL:
//
//  1. It sets a mark: it empties its draft, which is an entry for PostgreSQL in every shard, and waits until
//     PostgreSQL has those entries. PostgreSQL then has all that the cluster has acknowledged.
//  2. It loads the suppressions.
//  3. It loads one segment after the other into a draft, which then takes the segment's place.
//
// Loads bypass the outbox, and a shard refuses them once it has had a write after the mark. The run then sets a new
// mark and repeats its step. The segments that are done stay equal, because a write reaches both sides.
//
// In each shard, a segment is either as it was or as in PostgreSQL. A run that is cut off leaves one draft, which the
// next one empties. That is a write, so of two runs neither can use a draft that the other has touched.
type resyncRun struct {
	node     *Node
	force    bool
	tell     func(resync.Progress)
	progress resync.Progress

	mark   *resync.Mark // nil: the next step needs a new one
	marked time.Time
	draft  string // the title that was used last

	// The plan.
	titles    []string
	leftovers []string // drafts of other runs
	replaced  []string // [cluster.State.Replaced] when it was made
}

// hopeless is a failure that another attempt would meet again.
type hopeless struct{ error }

func hopelessf(format string, args ...any) error { return hopeless{fmt.Errorf(format, args...)} }

func (r *resyncRun) run(ctx context.Context) error {
	if err := r.step(ctx, resync.Comparing, r.plan); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := r.carryOut(ctx); err != nil {
		_, _, _ = r.node.writeEverywhere(r.node.ctx, emptying(r.draft)) // or the next run does
		return fmt.Errorf("the cluster is only partly equal to PostgreSQL: %w. Run headcount resync again", err)
	}
	return nil
}

func (r *resyncRun) carryOut(ctx context.Context) error {
	for _, r.draft = range r.leftovers {
		r.mark = nil // setting it empties the draft
		if err := r.step(ctx, resync.Comparing, func(context.Context) error { return nil }); err != nil {
			return err
		}
	}
	if err := r.step(ctx, resync.Suppressions, r.loadSuppressions); err != nil {
		return fmt.Errorf("the suppressions: %w", err)
	}
	for _, title := range r.titles {
		if err := r.step(ctx, resync.Segments, func(ctx context.Context) error { return r.loadSegment(ctx, title) }); err != nil {
			return fmt.Errorf("segment %q: %w", title, err)
		}
	}
	return r.step(ctx, resync.Segments, r.finish)
}

// step calls do with a mark until it succeeds, or there is no hope.
func (r *resyncRun) step(ctx context.Context, name string, do func(context.Context) error) error {
	before := r.progress
	for failures := 0; ; {
		err := r.ensureMark(ctx)
		if err == nil {
			r.progress.Step = name
			r.tell(r.progress)
			err = do(ctx)
		}
		if err == nil {
			r.tell(r.progress)
			return nil
		}
		r.progress = before
		r.progress.Step = resync.Waiting
		r.tell(r.progress)
		refusal, _ := errors.AsType[*NotApplied](err)
		switch {
		case ctx.Err() != nil:
			return errors.New("it was interrupted, or its node is stopping")
		case errors.Is(err, resync.ErrBehind), refusal != nil && refusal.OutboxFull:
			if wait.Pause(ctx, resyncBehindPause); time.Since(r.marked) > markPatience {
				r.mark = nil
			}
		case errors.As(err, new(hopeless)), failures == resyncAttemptsMax:
			return err
		default:
			r.node.logger.Info("resync repeats a step", "step", name, "err", err)
			failures, r.mark = failures+1, nil
			wait.Pause(ctx, resyncRetryPause)
		}
	}
}

func emptying(title string) fsm.Record { return fsm.Record{Op: fsm.OpEmpty, Segment: []byte(title)} }

func (r *resyncRun) ensureMark(ctx context.Context) error {
	if r.mark != nil {
		return nil
	}
	n := r.node
	_, version, err := n.writeEverywhere(ctx, emptying(r.draft))
	if err != nil {
		return err
	}
	birth := n.core.Load().document.Birth
	r.mark = &resync.Mark{Incarnation: birth.Incarnation, HashKey: [16]byte(birth.HashKey), Indexes: make([]uint64, len(version)), Now: n.clock.Now()}
	for _, at := range version {
		r.mark.Indexes[at.Shard] = at.Index
	}
	r.marked = time.Now()
	return nil
}

// plan lists the segments of both sides: first those that only the cluster has, which make room for the others.
func (r *resyncRun) plan(ctx context.Context) error {
	n := r.node
	document := n.document.Newest()
	if document.Replacement != nil {
		return fmt.Errorf("segment %q is being replaced", document.Replacement.Title)
	}
	survey, err := n.options.Database.Survey(ctx, *r.mark)
	if err != nil {
		return err
	}
	counts, err := n.Counts(Read{Linearizable: true})
	if err != nil {
		return err
	}
	r.titles, r.leftovers, r.replaced = nil, nil, document.Replaced
	var held int64
	for _, s := range counts.Segments {
		if survey.Segments[s.Title] > 0 {
			held += s.UsersCount
		} else if isDraftTitle(s.Title) {
			r.leftovers = append(r.leftovers, s.Title)
		} else {
			r.titles, held = append(r.titles, s.Title), held+s.UsersCount
		}
	}
	for _, title := range slices.Sorted(maps.Keys(survey.Segments)) {
		if isName([]byte(title)) {
			r.titles = append(r.titles, title)
			r.progress.MembershipsTotal += survey.Segments[title]
		} else {
			r.progress.Skipped += survey.Segments[title]
		}
	}
	r.progress.SegmentsTotal = int64(len(r.titles))
	doubts := doubtsOf(survey, held, r.progress.MembershipsTotal)
	if len(doubts) > 0 && !r.force {
		return hopelessf("%s. To go on all the same, add --force", strings.Join(doubts, ". "))
	}
	r.progress.Warnings = doubts
	return nil
}

// doubtsOf says what would be lost by trusting PostgreSQL, given the memberships of the cluster and of the copy.
func doubtsOf(s resync.Survey, held, copied int64) (doubts []string) {
	if s.Foreign > 0 {
		doubts = append(doubts, fmt.Sprintf("PostgreSQL has %d suppressions that were made under another hash key, so this cluster cannot refuse those users: "+
			"a cluster from headcount restore --from postgres has the key", s.Foreign))
	}
	if s.Quarantined > 0 {
		doubts = append(doubts, fmt.Sprintf("PostgreSQL has %d writes in the table quarantine, which a resync undoes, erasures too: "+
			"release them first, see docs/POSTGRES.md", s.Quarantined))
	}
	if held-copied > max(held/2, resyncLossMin) {
		doubts = append(doubts, fmt.Sprintf("PostgreSQL has only %d memberships and the cluster has %d: check that it is the right database", copied, held))
	}
	return doubts
}

// finish notes the run in the cluster's document.
func (r *resyncRun) finish(ctx context.Context) error {
	if err := r.node.syncDocument(ctx); err != nil {
		return err
	}
	if !slices.Equal(r.node.document.Newest().Replaced, r.replaced) { // it may have renamed a segment that was still to come
		return hopelessf("a client has replaced a segment meanwhile")
	}
	return r.node.members.Propose(ctx, cluster.Command{Resynced: &cluster.Resync{Indexes: r.mark.Indexes}})
}
