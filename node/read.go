package node

import (
	"context"
	"io"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/listing"
	"headcount/node/internal/read"
	"headcount/node/internal/write"
)

// ShardIndex says that a shard's entry has been applied. It has the fields Shard and Index.
type ShardIndex = write.ShardIndex

// The arguments and results of reads.
type (
	// Read says how fresh a read must be: Linearizable, or at least the Min that a write returned. The zero value reads what
	// this node has. Any read fails with a *NotApplied while the node is in no cluster, with a *Behind if the node cannot
	// become fresh enough in time, and with an *Invalid if Min names an unknown shard.
	Read = read.Freshness
	// SegmentCount is the UsersCount of the segment with a Title.
	SegmentCount = read.SegmentCount
	// CountsView is the counts of all Segments, largest first, and the same as a JSON Body. It is immutable.
	CountsView = read.CountsView
	// Point is the UsersCount of a segment At an instant. CountedAt is when a tick that was late was counted.
	Point = read.Point
	// TickCounts has the Titles and Counts of some segments At one tick, and CountedAt as a [Point] does.
	TickCounts = read.TickCounts
	// HistoryParts returns the next part of a history, which may be empty, and whether more follow.
	HistoryParts = read.HistoryParts
	// Overlap has the counts of some Segments, and those of their Intersection and their Union.
	Overlap = read.Overlap
	// Audience is the UsersCount of an expression, its operands that are Empty, and the Segments of a ranking.
	Audience = read.Audience
)

// Counts returns the number of live memberships of every segment. Callers share the view, and must not change it.
func (n *Node) Counts(r Read) (*CountsView, error) { return n.reader.Counts(r) }

// ReadyCounts returns what [Node.Counts] would for an empty Read, if a cached view is still valid. Otherwise ready is false.
// It never waits.
func (n *Node) ReadyCounts() (view *CountsView, ready bool) { return n.reader.ReadyCounts() }

// Count returns the number of live memberships of one segment, 0 if there is no such segment.
func (n *Node) Count(r Read, title []byte) (int64, error) { return n.reader.Count(r, title) }

// CountAtOnce is a local [Node.Count] that fails instead of waiting for a split or a replacement.
func (n *Node) CountAtOnce(title []byte) (int64, error) { return n.reader.CountAtOnce(title) }

// ListSegments returns a page of the segments that have members.
//
// Which segments match, and their counts, come from this node's memory. The figures take a replica of every shard. If the
// figures cannot be read, the page has the counts alone and says why. With [listing.Query.Since] that is an error instead, and
// a history that does not reach back so far is a *Refused.
func (n *Node) ListSegments(ctx context.Context, r Read, q listing.Query) (listing.Page, error) {
	return n.reader.ListSegments(ctx, r, q)
}

// User returns the live memberships of a user, sorted by segment. It needs only the user's shard, however fresh
// the read must be.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) { return n.reader.User(r, id) }

// Users returns what [Node.User] would for each of the given users, in the order of ids, but only the segments whose titles
// begin with prefix. The error is an *Invalid if the result would have more than 100,000 memberships together. The read is
// given up when ctx ends.
func (n *Node) Users(ctx context.Context, r Read, ids [][]byte, prefix string) ([][]fsm.Membership, error) {
	return n.reader.Users(ctx, r, ids, prefix)
}

// History returns the recorded counts of a segment at the ticks whose scheduled instants (Unix seconds) lie in [from, to],
// oldest first. It leaves out a tick that not all shards have.
func (n *Node) History(r Read, title []byte, from, to int64) ([]Point, error) {
	return n.reader.History(r, title, from, to)
}

// AllHistory returns the recorded counts of the segments whose titles begin with prefix, at the ticks that [Node.History] would give
// now. They are sorted by tick and title, and include neither drafts nor counts of 0. The node holds only the part that is being read,
// so a part fails if one of its ticks has meanwhile left the history.
func (n *Node) AllHistory(r Read, prefix string, from, to int64) (HistoryParts, error) {
	return n.reader.AllHistory(r, prefix, from, to)
}

// CountsAt returns the number of memberships of every segment that will still be live at the instant at (Unix seconds) if
// nobody renews. An instant in the past is treated as now.
func (n *Node) CountsAt(r Read, at int64) (*CountsView, error) { return n.reader.CountsAt(r, at) }

// Forecast returns how many of a segment's live memberships will still be live now,
// and at every step (in seconds, at least 1) from now on up to until (Unix seconds)
// if nobody renews. now is when the node has become as fresh as asked. The caller
// bounds the number of points.
func (n *Node) Forecast(r Read, title []byte, until, step int64) ([]Point, error) {
	return n.reader.Forecast(r, title, until, step)
}

// Overlap counts the live memberships of 2 to [fsm.OverlapTitlesMax] distinct
// segments, together and each. It waits and fails as [Node.Audience] does.
func (n *Node) Overlap(ctx context.Context, r Read, titles []string) (Overlap, error) {
	return n.reader.Overlap(ctx, r, titles)
}

// Audience counts the users of an expression by the memberships that will still be live at the instant at (Unix seconds) if
// nobody renews. An instant in the past is treated as now. With rank, it also counts those users in every segment.
//
// The read scans a replica of every shard, and waits for its turn among the node's other audiences and overlaps. The error
// is a *Busy if ctx ends first, or if too many such reads are waiting already.
func (n *Node) Audience(ctx context.Context, r Read, e audience.Expr, at int64, rank bool) (Audience, error) {
	return n.reader.Audience(ctx, r, e, at, rank)
}

// Backup returns a backup of a replica of each shard as it is now, while writes go on. The caller must close the stream:
// until then the replicas keep what writes overwrite, so a node makes one at a time, and refuses more with a *Busy.
func (n *Node) Backup(r Read) (io.ReadCloser, error) { return n.reader.Backup(r) }

// AwaitsResync reports whether the whole cluster refuses writes, lookups and lists until a resync.
func (n *Node) AwaitsResync() bool { return n.shards.AwaitsResync() }

// Age returns how old a local read may be now: it includes every write that was committed so long ago, in all
// shards. It is an upper bound.
func (n *Node) Age(now time.Time) time.Duration { return n.reader.Age(now) }

// UserAge is [Node.Age] for a read of one user, which only that user's shard answers.
func (n *Node) UserAge(id []byte) time.Duration { return n.reader.UserAge(id) }
