package node

import (
	"context"
	"time"

	"headcount/internal/draft"
	"headcount/internal/pg/memberlists"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// An orphan is a draft that only PostgreSQL has, as after either side was restored. It is emptied through the log like any
// segment, so that comes after every replacement that still needs it.

const (
	orphansEvery = 10 * time.Second
	orphansRest  = 100 // times as long as a search has taken
	searchMax    = time.Minute

	// ownDraftGrace is for an import without an upload that has sent only expired memberships so far.
	ownDraftGrace = 10 * time.Minute
)

// suspects are the drafts that PostgreSQL had, and the cluster did not need, at a version. The copy may just have been behind.
type suspects struct {
	since   map[string]time.Time // by title
	version []ShardIndex
}

// removeOrphans is a duty of the leader of shard 0.
func (n *Node) removeOrphans(ctx context.Context, _ *replica.Replica) {
	var last suspects
	for wait.Pause(ctx, orphansEvery); ctx.Err() == nil && n.memberLists != nil; wait.Pause(ctx, orphansEvery) {
		if s := n.document.Newest(); !n.peers.InForce(peers.Version060) || s.AwaitsResync() { // a resync learns from them what was under way
			continue
		}
		if stage, _ := n.reader.Copied(ctx, Read{Min: last.version}); stage != memberlists.Copied {
			continue
		}
		began := time.Now()
		next, err := n.findSuspects(ctx)
		rest := min(orphansRest*time.Since(began), ownDraftGrace)
		if err == nil {
			n.emptyOrphans(ctx, last, next)
			last = next
		} else if ctx.Err() == nil {
			n.logger.Warn("PostgreSQL could not be searched for temporary segments; trying again", "err", err)
		}
		if len(next.since) == 0 {
			wait.Pause(ctx, rest-orphansEvery)
		}
	}
}

func (n *Node) findSuspects(ctx context.Context) (s suspects, _ error) {
	ctx, cancel := context.WithTimeout(ctx, searchMax)
	defer cancel()
	titles, err := n.memberLists.Drafts(ctx)
	if len(titles) == 0 || err != nil {
		return s, err
	}
	if err := n.topology.Sync(ctx); err != nil {
		return s, err
	}
	s.since = make(map[string]time.Time)
	for _, title := range titles {
		if !n.needsDraft(title) {
			s.since[title] = time.Now()
		}
	}
	s.version, err = n.latestVersion()
	return s, err
}

func (n *Node) needsDraft(title string) bool {
	if id := draft.UploadOf(title); id != 0 {
		return n.document.Newest().NeedsUpload(id)
	}
	count, err := n.Count(Read{Linearizable: true}, []byte(title))
	return count > 0 || err != nil
}

// emptyOrphans empties those that two searches have found, and tells the later one since when they are known.
func (n *Node) emptyOrphans(ctx context.Context, last, next suspects) {
	for title := range next.since {
		since, known := last.since[title]
		switch {
		case !known || ctx.Err() != nil:
		case draft.UploadOf(title) == 0 && !isSpent(n.document.Newest(), title) && time.Since(since) < ownDraftGrace:
			next.since[title] = since
		default:
			_, _, err := n.Empty([]byte(title))
			n.logger.Info("emptying a draft that only PostgreSQL has", "segment", title, "err", err)
			delete(next.since, title)
		}
	}
}
