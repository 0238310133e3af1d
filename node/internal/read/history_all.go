package read

import (
	"context"
	"fmt"
	"time"

	"headcount/internal/audience"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// The history of all segments is a table with a row for each tick and title, sorted by both. It has millions of rows, so it is read
// in parts. Each shard gives its first historyPartRows rows behind a position. As many rows of their sum are then complete, because
// a row that is among the first of all shards together is among the first of each shard that has it.
//
// A tick's counts never change, and a split leaves them with the parent. So the parts fit together, however far apart they are read.
const (
	historyPartRows  = 4096 // about half a MiB with the longest titles
	historyPartTicks = 512  // bounds the request
)

// TickCounts are the counts of some segments at one tick. Its slices must not be modified.
type TickCounts struct {
	At        int64    // Unix seconds
	CountedAt int64    // see [Point]
	Titles    []string // sorted
	Counts    []int64  // Counts[i] belongs to Titles[i], > 0
}

// HistoryParts returns the next rows of a history, which may be none, and whether to call it again. A tick may continue in
// the next part.
type HistoryParts func() (part []TickCounts, more bool, err error)

// AllHistory fixes the ticks now, and reads their counts as the parts are asked for.
func (rd *Reader) AllHistory(r Freshness, prefix string, from, to int64) (HistoryParts, error) {
	least, err := rd.await(r)
	if err != nil {
		return nil, err
	}
	ticks, err := steadily(rd, func() ([]Point, error) { return rd.core().history(rd.ctx, least, period{From: from, To: to}) })
	cursor := historyCursor{reader: rd, least: least, prefix: prefix, ticks: ticks}
	return func() ([]TickCounts, bool, error) {
		ctx, cancel := context.WithTimeout(rd.ctx, listingTimeout)
		defer cancel()
		part, err := cursor.next(ctx)
		return part, len(cursor.ticks) > 0, inTime(err)
	}, err
}

// historyCursor is a position in the history of the segments with a prefix.
type historyCursor struct {
	reader *Reader
	least  floor
	prefix string
	ticks  []Point // that are left to read
	after  string  // the last title that was read of ticks[0]
}

// next reads a part without drafts, and moves behind it.
func (h *historyCursor) next(ctx context.Context) ([]TickCounts, error) {
	if len(h.ticks) == 0 {
		return nil, nil
	}
	q := historyPartOf{Prefix: h.prefix, After: h.after}
	for _, tick := range h.ticks[:min(len(h.ticks), historyPartTicks)] {
		q.Ticks = append(q.Ticks, tick.At)
	}
	sum, err := outOfFlux(ctx, h.reader, func() (sum historyPart, err error) {
		const noTitle = "" // a replacement changes no history, so none is waited for
		err = historyPartQuery.askAll(ctx, h.reader.core(), h.least, q, sum.add, audience.Titled(noTitle))
		return sum, err
	})
	if err != nil {
		return nil, err
	}
	part := make([]TickCounts, len(sum))
	for i, rows := range sum {
		rows = rows.withoutDrafts()
		part[i] = TickCounts{h.ticks[i].At, h.ticks[i].CountedAt, rows.Titles, rows.Counts}
	}
	if last := len(sum) - 1; sum.rows() == historyPartRows {
		h.ticks, h.after = h.ticks[last:], sum[last].Titles[len(sum[last].Titles)-1]
	} else {
		h.ticks, h.after = h.ticks[len(q.Ticks):], ""
	}
	return part, nil
}

// historyPartOf asks a shard for its first rows at some ticks, which ascend. After applies to the first of them only.
type historyPartOf struct {
	Ticks         []int64
	Prefix, After string
}

var historyPartQuery = query[historyPartOf, historyPart]{peers.KindHistoryPart, 2 * peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q historyPartOf) (part historyPart, _ error) {
	after, room := q.After, historyPartRows
	for _, at := range q.Ticks {
		titles, counts, kept := r.Machine.HistoryRange(at, q.Prefix, after, room)
		if !kept {
			return nil, &fault.Behind{Reason: fmt.Sprintf("a replica has dropped the tick of %s from its history, or has not applied it yet: ask again", showTime(at))}
		}
		part = append(part, tickRows{titles, counts})
		if after, room = "", room-len(titles); room == 0 {
			break
		}
	}
	return part, nil
}}

func showTime(at int64) string { return time.Unix(at, 0).UTC().Format(time.RFC3339) }
