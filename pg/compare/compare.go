// Package compare finds where a table and a cluster differ, while both are being written. `headcount verify` and the
// cluster's own check run it.
//
// The cluster keeps no IDs, so a comparison has two steps:
//
//	rows.go     looks every unexpired row up in the cluster, which finds surplus rows and wrong expiries
//	counts.go   counts each segment on both sides, which finds missing rows
//
// Counting comes last. A surplus row can hide a missing one, and then expire or be deleted before it is looked up. But
// once no row is surplus, none becomes so.
//
// Neither side stands still. So whatever decides takes a snapshot of the table first, and then asks the cluster for a
// [Census]: its counts, and the memberships whose writes that snapshot may lack. Both sides leave these out, and what
// remains must be equal, however fast the writes come.
//
// It holds two pages of rows, one page of those that seem to differ, and the counts of all segments.
package compare

import (
	"context"
	"errors"
	"slices"
	"time"

	"headcount/internal/wait"
)

// PageRows is how many rows a [Table] should return at once.
const PageRows = 10_000

const (
	roundPause = time.Second
	restMax    = 10 * time.Second // or a step that has waited out a fault would be followed by minutes of rest
	yieldMax   = time.Minute      // so that a comparison also ends on a node that is always busy
)

// Row is a membership. Its expiry is in Unix seconds.
type Row struct {
	ID, Segment string
	Expiry      int64
}

// Table has one row for each membership.
type Table interface {
	// Next returns the next rows, in any order, and no rows at the end. They need not be of one snapshot.
	Next(context.Context) ([]Row, error)
	Begin(context.Context) (Snapshot, error)
}

// Snapshot is a table at one instant.
type Snapshot interface {
	// Cursors returns, by shard, up to which entry the snapshot has the cluster's logs; nil if the cluster does not write it.
	Cursors() []uint64
	Rows(ctx context.Context, ids []string) ([]Row, error)
	// Counts counts the rows of each segment that expire after an instant.
	Counts(ctx context.Context, at int64) (map[string]int64, error)
	Close()
}

// Cluster is the cluster with which a [Table] is compared.
type Cluster interface {
	// Expiries returns until when the cluster has the membership of each row, or 0. If latest is set, the answer includes all
	// acknowledged writes.
	Expiries(ctx context.Context, rows []Row, latest bool) ([]int64, error)
	// Census calls begin, which takes a snapshot and returns its cursors, and then counts for that snapshot.
	Census(ctx context.Context, begin func() ([]uint64, error)) (Census, error)
}

// Census is the cluster's count of each segment, with which a snapshot of the table is compared.
type Census struct {
	At            int64               `json:"at"` // the end of a bucket that has not ended; only later expiries count
	BucketSeconds int64               `json:"bucketSeconds"`
	Indexes       []uint64            `json:"indexes"` // by shard, the entry that was counted
	Counts        map[string]int64    `json:"counts"`  // by title, without what is Written
	Written       map[string][]string `json:"written"` // by user ID, the titles whose writes the snapshot may lack; "" is all
	Changed       []string            `json:"changed"` // the titles of which it may lack an emptying or a replacement

	// A cluster that cannot say what is Written names the titles whose counts have moved, and says if the copy lags.
	Moving []string `json:"-"`
	Behind bool     `json:"-"`
}

func (c Census) hasWritten(r Row) bool {
	return slices.Contains(c.Written[r.ID], r.Segment) || slices.Contains(c.Written[r.ID], "")
}

// ErrBehind is an error of a [Cluster].
var ErrBehind = errors.New("PostgreSQL does not catch up")

// Options say what [Run] compares.
type Options struct {
	Cluster    Cluster
	Table      Table
	CountsOnly bool

	Rounds    int              // that a difference must last, a second apart
	Wait      time.Duration    // for a failure to pass, and for the counts to be decided
	Transient func(error) bool // says which failures may pass
	Rest      int              // the pauses last this many times as long as the work, up to restMax
	Busy      func() bool      // while it returns true, each attempt at a step waits, up to yieldMax; nil: never

	// KeepWaiting is asked after each round that leaves only segments whose emptying or replacement the table still lacks.
	// If it says no, they stay undecided. nil always says yes.
	KeepWaiting func(Result) bool
}

// Result is what a comparison has found.
type Result struct {
	At       int64 // see [Census.At]
	Segments map[string]*Segment
	Rows     int          // that differ, at least: once a segment has some, the rest of it is passed over
	Examples []Difference // the first rows that differ

	Read, Expired int64 // all rows of the table, and those of them that end by At; 0 with [Options.CountsOnly]
}

// Segment is the result for one title.
type Segment struct {
	Verdict        Verdict
	Cluster, Table int64 // the counts
	differed       int   // in so many rounds in a row
}

// Verdict is the outcome of the comparison for one segment.
type Verdict int

// The verdicts.
const (
	Undecided Verdict = iota
	Equal
	Different
)

// Difference is a row of the table that differs from the cluster. Its field Cluster is the expiry that the cluster has, or 0 for
// none.
type Difference struct {
	Row
	Cluster int64
}

// Titles returns the sorted titles of the segments that have one of the verdicts.
func (r Result) Titles(verdicts ...Verdict) (titles []string) {
	for title, s := range r.Segments {
		if slices.Contains(verdicts, s.Verdict) {
			titles = append(titles, title)
		}
	}
	slices.Sort(titles)
	return titles
}

type comparison struct {
	Options
	Result
	census Census    // the latest
	rested time.Time // when the next step may begin
}

// Run compares the table with the cluster: first the rows, unless o.CountsOnly is set, and then the counts. After an error, the
// result has what was found until then.
func Run(ctx context.Context, o Options) (_ Result, err error) {
	c := &comparison{Options: o, Result: Result{Segments: make(map[string]*Segment)}}
	if !o.CountsOnly {
		err = c.compareRows(ctx)
	}
	if err == nil {
		err = c.compareCounts(ctx)
	}
	return c.Result, err
}

// step rests, and then calls do until it succeeds or has failed for too long.
func (c *comparison) step(ctx context.Context, do func() error) error {
	wait.Pause(ctx, time.Until(c.rested))
	for deadline := time.Now().Add(c.Wait); ctx.Err() == nil; wait.Pause(ctx, roundPause) {
		c.yield(ctx)
		began := time.Now()
		if err := do(); err == nil || !c.Transient(err) || time.Now().After(deadline) {
			c.rested = time.Now().Add(min(time.Duration(c.Rest)*time.Since(began), restMax))
			return err
		}
	}
	return ctx.Err()
}

func (c *comparison) yield(ctx context.Context) {
	for end := time.Now().Add(yieldMax); c.Busy != nil && c.Busy() && time.Now().Before(end) && ctx.Err() == nil; {
		wait.Pause(ctx, roundPause)
	}
}

// look is a step that takes a snapshot, calls between, takes the census, and then calls read.
func (c *comparison) look(ctx context.Context, between func() error, read func(Snapshot) error) error {
	return c.step(ctx, func() (err error) {
		var s Snapshot
		c.census, err = c.Cluster.Census(ctx, func() (_ []uint64, err error) {
			if s, err = c.Table.Begin(ctx); err != nil {
				return nil, err
			}
			return s.Cursors(), between()
		})
		if s != nil {
			defer s.Close()
		}
		if err != nil {
			return err
		}
		if own, ok := s.(copySnapshot); ok {
			c.census.Changed = append(c.census.Changed, own.held...)
		}
		return read(s)
	})
}

func nothing() error { return nil }
