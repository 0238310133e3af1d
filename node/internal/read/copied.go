package read

import (
	"context"
	"errors"
	"slices"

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

// neededFor adds the versions from before a restore, which least lacks, and whose writes may still be in the outbox.
func neededFor(r Freshness, least floor) []write.ShardIndex {
	needed := slices.Clone(r.Min)
	for shard, index := range least {
		needed = append(needed, write.ShardIndex{Shard: uint32(shard), Index: index})
	}
	return needed
}
