package read

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"headcount/internal/pglayout"
	"headcount/internal/roster"
	"headcount/node/internal/write"
)

// Copied says how far PostgreSQL is with the writes that a read asks for. It does not wait for the copy.
func (rd *Reader) Copied(ctx context.Context, r Freshness) (roster.Stage, error) {
	if rd.Roster == nil {
		return roster.Off, nil
	}
	least, err := rd.await(r)
	if err != nil {
		return "", err
	}
	needed := neededFor(r, least)
	has, err := rd.Roster.Copy(ctx, rd.Document.Newest().Birth.Incarnation)
	if err == nil {
		_, err = rd.judge(ctx, backlogOf{Progress: has.Progress}, needed, map[uint32]uint64{})
	}
	switch {
	case errors.Is(err, errNoCopy):
		return roster.Off, nil
	case errors.Is(err, roster.ErrBehind):
		return roster.Behind, nil
	case err != nil || len(has.Gaps) > 0:
		return roster.Unavailable, nil
	case slices.ContainsFunc(needed, func(n write.ShardIndex) bool {
		return has.Progress[n.Shard].Held != nil && has.Progress[n.Shard].Done < n.Index
	}):
		return roster.Changing, nil
	}
	return roster.Copied, nil
}

// AwaitErasures returns when PostgreSQL has every erasure that was acknowledged before the call, whatever else it lacks.
func (rd *Reader) AwaitErasures(ctx context.Context) error {
	if rd.Roster == nil {
		return errNoCopy
	}
	if _, err := rd.Shards.Born(); err != nil {
		return err
	}
	var needed map[uint32]uint64 // asked only once, or a stream of erasures would never let it return
	return rd.Roster.Await(ctx, rd.Document.Newest().Birth.Incarnation, func(at pglayout.Progress) (err error) {
		if needed == nil {
			if needed, err = rd.lackingErasures(ctx, at); err != nil {
				return err
			}
		}
		for shard, index := range needed {
			if at[shard].Reached() < index {
				return fmt.Errorf("%w: it may lack an erasure in shard %d", roster.ErrBehind, shard)
			}
		}
		return nil
	})
}

// lackingErasures returns, by shard, the index up to which a database must have the log to have all erasures.
func (rd *Reader) lackingErasures(ctx context.Context, at pglayout.Progress) (map[uint32]uint64, error) {
	return fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) (map[uint32]uint64, error) {
		last, dropped := make(map[uint32]uint64), false
		err := backlogQuery.askAll(ctx, c, least, backlogOf{at, []string{""}}, func(b backlog) { // without a title, no entry is read
			last[b.Shard], dropped = b.Erasure, dropped || b.Dropped
		})
		if err != nil {
			return nil, err
		} else if dropped {
			return nil, fmt.Errorf("%w: it has lost writes", roster.ErrBehind)
		}
		return last, nil
	})
}

// neededFor adds the versions from before a restore, which least lacks, and whose writes may still be in the outbox.
func neededFor(r Freshness, least floor) []write.ShardIndex {
	needed := slices.Clone(r.Min)
	for shard, index := range least {
		needed = append(needed, write.ShardIndex{Shard: uint32(shard), Index: index})
	}
	return needed
}
