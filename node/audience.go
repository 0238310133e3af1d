package node

import (
	"context"
	"encoding/json"
	"fmt"

	"headcount/internal/audience"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// Audience is the users that an expression describes, summed over the shards, each as it was at one moment.
type Audience struct {
	UsersCount int64
	Empty      []string       // titles of the expression without members at that instant, in its order
	Segments   []SegmentCount // of a ranking: every segment with users of the audience, most first, then by title
}

// Audience counts the users of an expression by the memberships that will still be live at the instant at (Unix
// seconds) if nobody renews. One before now reads as now. With rank, it also counts those users in every segment.
//
// It takes one shard after the other, and waits for its turn among the node's other audiences and overlaps. It is
// given up when ctx ends. The error is then, and when too many are waiting already, a *Busy.
func (n *Node) Audience(ctx context.Context, r Read, e audience.Expr, at int64, rank bool) (Audience, error) {
	return heavyRead(ctx, n, &n.scans.audiences, r, func(ctx context.Context, c *core, least floor) (a Audience, _ error) {
		q := audienceOf{Expr: e, Now: n.clock.Now(), At: at, Rank: rank}
		sizes, segments := make([]int64, len(e.Titles)), make(map[string]int64)
		err := audienceQuery.askAll(ctx, c, least, q, func(part audience.Result) {
			a.UsersCount += part.Users
			for i := range min(len(part.Sizes), len(sizes)) {
				sizes[i] += part.Sizes[i]
			}
			for title, users := range part.Segments {
				segments[title] += users
			}
		}, q.scanned()...)
		if err != nil {
			return Audience{}, err
		}
		for i, size := range sizes {
			if size == 0 {
				a.Empty = append(a.Empty, e.Titles[i])
			}
		}
		if rank {
			a.Segments = largestFirst(segments)
		}
		return a, nil
	})
}

var audienceQuery = query[audienceOf, audience.Result]{peers.KindAudience, heavyTimeout, func(ctx context.Context, _ *Node, r *replica.Replica, q audienceOf) (audience.Result, error) {
	if len(q.Expr.Titles) == 0 {
		return audience.Result{}, &Invalid{Reason: "the audience names no segment"}
	}
	return r.Machine.Audience(ctx, audience.Query(q))
}}

type audienceOf audience.Query

// scanned returns no titles for a ranking, which reads all segments.
func (q audienceOf) scanned() []string {
	if q.Rank {
		return nil
	}
	return q.Expr.Titles
}

// audienceText is an [audienceOf] between nodes. The expression travels as text, so that the parser's checks
// and limits hold for what another node sends.
type audienceText struct {
	Expr    string
	Now, At int64
	Rank    bool
}

func (q audienceOf) MarshalJSON() ([]byte, error) {
	return json.Marshal(audienceText{q.Expr.String(), q.Now, q.At, q.Rank})
}

func (q *audienceOf) UnmarshalJSON(data []byte) error {
	var text audienceText
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	e, err := audience.Parse(text.Expr)
	if err != nil {
		return fmt.Errorf("reading the audience: %w", err)
	}
	*q = audienceOf{Expr: e, Now: text.Now, At: text.At, Rank: text.Rank}
	return nil
}
