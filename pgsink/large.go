package pgsink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/internal/draft"
	"headcount/internal/pglayout"
)

// upgrading is an [Outbox] of a cluster that says when all its nodes know drafts.go and aside.go.
type upgrading interface {
	TakesLargeLists() bool
}

// takesLargeLists reports whether drafts may be appended and changes set aside. It migrates the database for that. If
// it cannot, large lists take the slower way.
func (r *run) takesLargeLists(ctx context.Context) bool {
	if cluster, ok := r.outbox.(upgrading); !ok || !cluster.TakesLargeLists() {
		return false
	}
	if !r.hasDrafts.Load() && r.sink.migrations.isDue() {
		r.sink.schema.forget() // the database may have been set back
		err := r.sink.ensureMigrated(ctx, versionLargeLists)
		if err == nil {
			err = r.lookForDrafts(ctx)
		}
		if !r.hasDrafts.Load() && ctx.Err() == nil {
			r.sink.migrations.failed()
			r.logger.Warn("large lists hold up other writes: the database needs migration 9, the encoding UTF8, "+
				"and privileges on headcount_drafts; see docs/POSTGRES_SETUP.md", "err", Explain(err))
		}
	}
	return r.hasDrafts.Load()
}

func (r *run) lookForDrafts(ctx context.Context) error {
	return r.sink.roundTrip(ctx, func(ctx context.Context) error {
		var has bool
		err := r.sink.queryRow(ctx, sqlHasDrafts).Scan(&has)
		if err == nil {
			r.hasDrafts.Store(has)
		}
		return err
	})
}

// fillsDraft reports whether a batch seems to be mostly of one draft, which is not among the segments that it has changed whole.
func (b batch) fillsDraft(changed []string) bool {
	if len(b.records) == 0 {
		return false
	}
	title := text(b.records[len(b.records)/2].Segment)
	return draft.Is(title) && !slices.Contains(changed, title)
}

// withChunks moves the puts of large drafts to chunks.
func (r *run) withChunks(ctx context.Context, f folded) folded {
	if chunks, others := f.puts.apartDrafts(min(sweepRows, r.sink.o.FlushRowsMax)); chunks != nil && r.takesLargeLists(ctx) {
		f.chunks, f.puts = append(f.chunks, chunks...), others
	}
	return f
}

const (
	sqlReadAside = `SELECT index, updated_at, ` + pglayout.SQLAside + ` FROM headcount_cursor AS c WHERE incarnation = $1 AND shard = $2`
	sqlSetAside  = `UPDATE headcount_cursor SET aside = $3::text::jsonb WHERE incarnation = $1 AND shard = $2`
)

func (r *run) storing(a pglayout.Aside) statement {
	return statement{sqlSetAside, []any{r.stream.Incarnation, int32(r.stream.Shard), a.Text()}}
}

// readAside returns what goes with the cursor, and when that was written.
func (r *run) readAside(ctx context.Context, cursor place) (_ pglayout.Aside, written time.Time, _ error) {
	var found place
	var text *string
	if err := r.sink.roundTrip(ctx, func(ctx context.Context) error {
		return r.sink.queryRow(ctx, sqlReadAside, r.stream.Incarnation, int32(r.stream.Shard)).Scan(&found, &written, &text)
	}); err != nil {
		return pglayout.Aside{}, written, fmt.Errorf("read the cursor: %w", err)
	}
	if found != cursor {
		return pglayout.Aside{}, written, errFenced
	}
	a, err := pglayout.ParseAside(cursor, text)
	return a, written, err
}
