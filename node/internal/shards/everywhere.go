package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"headcount/fsm"
	"headcount/node/internal/fault"
	"headcount/node/internal/write"
)

// WriteEverywhere writes records to all shards, and waits for them until ctx ends. The status is the highest, and
// [fsm.Absent] only if all are.
func (set *Set) WriteEverywhere(ctx context.Context, records ...fsm.Record) (status fsm.Status, version []write.ShardIndex, err error) {
	done := 0 // shards
	for shards := set.Core().Shards; err == nil && done < len(shards); shards = set.Core().Shards {
		var tickets []write.Ticket
		for _, s := range shards[done:] {
			for _, r := range records {
				if t, failure := s.Add(write.Small, r, nil, false); failure != nil {
					err = fault.First(err, failure)
				} else {
					tickets = append(tickets, t)
				}
			}
		}
		done = len(shards)
		for _, t := range tickets {
			select {
			case <-t.Done():
			case <-ctx.Done():
				return 0, version, &fault.Unknown{Reason: "this node stopped waiting for the shards"}
			}
			if in, at, failure := t.Wait(); failure != nil {
				err = fault.First(err, failure)
			} else if version = append(version, at); in != fsm.Absent {
				status = max(status, in)
			}
		}
		if err == nil { // a shard may have split before it got the record
			err = set.SyncDocument(ctx)
		}
	}
	if refusal, ok := errors.AsType[*fault.NotApplied](err); ok && len(version) > 0 {
		err = &fault.Unknown{Reason: fmt.Sprintf("%d of %d shards have applied the change; repeat the request so that all shards apply it: %s", len(version)/len(records), len(set.Core().Shards), refusal.Reason)}
	}
	return cmp.Or(status, fsm.Absent), version, err
}
