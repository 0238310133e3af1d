package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/resync"
)

// An import without an upload fills a draft of its own, and then replaces a segment with it or empties it. A request that the import has given up on may
// still be applied after that, and makes the draft anew. Refusing it would take a lookup in every write, on every replica.
// Instead the document remembers that the draft is spent, in the key of the replacement, and the leader of the cluster
// group empties what it gets.
//
// Such a draft has no lease. If it stops growing, a finding names it, and it is removed only after a day, because its import
// may be waiting. That also covers one which the document has forgotten, or which has come back with a backup.

const (
	draftsEvery = 2 * time.Second

	// draftIdleMax is longer than an import takes to turn to another node.
	draftIdleMax = 30 * time.Second

	draftKeptMax = 24 * time.Hour
	// draftsNamedMax is how many a finding names.
	draftsNamedMax = 10
)

// isSpent reports whether a title is that of a draft which no import can use any more.
func isSpent(state *cluster.State, title string) bool {
	id, ok := draft.Parse(title)
	return ok && id.IsSpent(state.Replaced) && (state.Replacement == nil || state.Replacement.With != title)
}

// spend keeps a draft from ever replacing a segment: once emptied, it would have only a part of its list. It is replaced
// with itself, which changes no shard, and puts its key in the document after any replacement that is under way.
func (n *Node) spend(id draft.ID, title string) error {
	ctx, cancel := context.WithTimeout(n.ctx, n.options.WriteTimeout)
	defer cancel()
	if upload := draft.UploadOf(title); upload != 0 {
		return n.endForDraft(ctx, upload)
	}
	return n.replaceSegment(ctx, cluster.Replacement{Title: title, With: title, Key: id.Mark()})
}

// tidyDrafts is a duty of the cluster group's leader.
func (n *Node) tidyDrafts(ctx context.Context) {
	defer n.health.LeftDrafts.Store(nil)
	var idle idleDrafts
	wait.Every(ctx, draftsEvery, func() {
		_, err := n.writable() // not during a resync, which has a draft of its own
		if err != nil {
			n.health.LeftDrafts.Store(nil)
			return
		}
		counts, err := n.reader.UnsortedCounts()
		if err != nil {
			return
		}
		state, drafts := n.document.Applied(), make(map[string]int64)
		for _, s := range counts {
			if !draft.Is(s.Title) && !resync.IsDraft(s.Title) || draft.UploadOf(s.Title) != 0 {
				continue
			}
			if drafts[s.Title] = s.UsersCount; isSpent(state, s.Title) {
				_, _, err := n.writeEverywhere(ctx, fsm.Record{Op: fsm.OpEmpty, Segment: []byte(s.Title)})
				n.logger.Info("emptying a draft that a late write has made again", "segment", s.Title, "err", err)
			}
		}
		n.health.LeftDrafts.Store(draftsFinding(idle.look(drafts, time.Now())))
		for title, grown := range idle {
			if time.Since(grown.at) > draftKeptMax && draft.Is(title) {
				_, _, err := n.Empty([]byte(title))
				n.logger.Warn("emptying a draft that an import has left", "segment", title, "err", err)
			}
		}
	})
}

// idleDrafts has, by title, when each draft last grew. Expiries make it shrink without an owner.
type idleDrafts map[string]draftGrowth

type draftGrowth struct {
	users int64
	at    time.Time
}

// look takes the sizes of all drafts, and returns those that have not grown for draftIdleMax, sorted.
func (d *idleDrafts) look(drafts map[string]int64, now time.Time) (idle []string) {
	before := *d
	*d = make(idleDrafts, len(drafts))
	for _, title := range slices.Sorted(maps.Keys(drafts)) {
		grown := draftGrowth{drafts[title], now}
		if last, known := before[title]; known && grown.users <= last.users {
			grown.at = last.at
		}
		if (*d)[title] = grown; now.Sub(grown.at) >= draftIdleMax {
			idle = append(idle, title)
		}
	}
	return idle
}

// draftsFinding returns nil if there are no titles.
func draftsFinding(titles []string) *finding.Finding {
	if len(titles) == 0 {
		return nil
	}
	f := finding.New(finding.DraftLeft, "an import or a resync has left temporary segments, %d in all: %s", len(titles), finding.Titles(titles[:min(len(titles), draftsNamedMax)]...))
	if slices.ContainsFunc(titles, resync.IsDraft) {
		f = f.Advise("run headcount resync again, because the last one was cut off; remove those of an import with headcount empty")
	}
	return &f
}
