package read

import (
	"context"
	"slices"

	"headcount/internal/audience"
	"headcount/internal/compare"
	"headcount/internal/pglayout"
	"headcount/internal/roster"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/shards"
)

// listCheck is the [roster.Memory] and the [roster.Auditor] of one list, for one snapshot of PostgreSQL.
type listCheck struct {
	reader   *Reader
	titles   []string
	snapshot pglayout.Progress
	notice   Notice

	at       int64  // Unix seconds: the instant at which expiry is judged
	least    floor  // includes all writes that were acknowledged by then
	replaced uint64 // the snapshot has all replacements of the titles up to this number
}

// Notice is told of segments in which a list has found PostgreSQL wrong.
type Notice func(ctx context.Context, titles []string)

// begin fixes the moment as of which the list is checked, and returns what the cluster knows then.
func (l *listCheck) begin() (roster.View, error) {
	rd := l.reader
	l.at, l.replaced = rd.Clock.Now(), rd.Document.ReplacedUpTo()
	counts, err := fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) ([]SegmentCount, error) {
		l.least = least
		return c.unsortedCounts(least)
	})
	state := rd.Document.Newest()
	view := roster.View{
		Now: rd.Clock.Now, BucketSeconds: state.Birth.BucketSeconds, Sizes: make(map[string]int64), Memory: l, Auditor: l,
		Differs: state.AwaitsResync() || slices.ContainsFunc(l.titles, state.Copy.Check.Differs),
	}
	for _, s := range counts {
		if slices.Contains(l.titles, s.Title) {
			view.Sizes[s.Title] = s.UsersCount
		}
		view.Memberships += s.UsersCount
	}
	return view, err
}

func (l *listCheck) Holdings(ctx context.Context, ids [][]byte) (audience.Holdings, error) {
	if l.reader.Document.Newest().Version < peers.VersionCheckedLists {
		return roster.ByLookups(ctx, &compare.Lookups{Rows: l.reader.Rows}, ids, l.titles)
	}
	return l.reader.holdings(ctx, l.least, l.at, ids, l.titles)
}

func (l *listCheck) Replaced(ctx context.Context) (bool, error) {
	since, err := l.reader.Replacements(ctx, l.replaced)
	if err != nil {
		return false, err
	}
	l.replaced = max(l.replaced, since.Next)
	return !since.Complete || slices.ContainsFunc(l.titles, func(title string) bool { return slices.Contains(since.Titles, title) }), nil
}

func (l *listCheck) Withheld(users int) { l.reader.Withheld.Add(uint64(users)) }

func (l *listCheck) Pending(ctx context.Context, rowsMax int) ([]audience.Pending, error) {
	return fresh(l.reader, Freshness{Linearizable: true}, func(c *core, least floor) ([]audience.Pending, error) {
		sum, known := make([]audience.Pending, len(l.titles)), true
		q := backlogOf{Progress: l.snapshot, Pending: &pendingOf{max(l.at, l.reader.Clock.Now()), l.titles, rowsMax / len(c.Shards)}}
		err := backlogQuery.askAll(ctx, c, least, q, func(b backlog) {
			if len(b.Pending) != len(sum) {
				known = false
				return
			}
			for i, p := range b.Pending {
				sum[i].Add(p)
			}
		}, l.titles...)
		if !known {
			return nil, err
		}
		return sum, err
	})
}

func (l *listCheck) Differs(ctx context.Context, titles []string) { l.notice(ctx, titles) }

// Replacements says which segments were replaced after the replacement with a number, in any shard, up to the call.
func (rd *Reader) Replacements(ctx context.Context, after uint64) (roster.Replacements, error) {
	settled := rd.Document.ReplacedUpTo()
	last, err := fresh(rd, Freshness{Linearizable: true}, func(c *core, _ floor) (last uint64, _ error) {
		for _, s := range c.Shards {
			at, err := stamped(s.Counts(), func(shards.Counted) {})
			if err != nil {
				return 0, err
			}
			last = max(last, at.Replaced)
		}
		return last, nil
	})
	if err != nil {
		return roster.Replacements{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if last > after && !rd.Document.Until(ctx, func() bool { return rd.Document.Applied().Revision >= last }) {
		return roster.Replacements{}, &fault.Behind{Reason: "this node has not heard which segment was replaced last: ask another node"}
	}
	titles, complete := rd.Document.Replaced(after, last)
	return roster.Replacements{Titles: titles, Complete: complete, Next: settled}, nil
}
