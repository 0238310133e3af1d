package read

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// Audience is the users that an expression describes, summed over the shards, each as it was at one moment.
type Audience struct {
	UsersCount int64
	Empty      audience.Operands // of the expression: those without members at that instant, in its order
	Segments   []SegmentCount    // of a ranking: every segment with users of the audience, most first, then by title
}

// Audience adds up what [audienceQuery] finds in each shard. It is a heavy read.
func (rd *Reader) Audience(ctx context.Context, r Freshness, e audience.Expr, at int64, rank bool) (Audience, error) {
	return heavyRead(ctx, rd, &rd.Scans.audiences, r, func(ctx context.Context, c *core, least floor) (a Audience, _ error) {
		q := audienceOf{Expr: e, Now: rd.Clock.Now(), At: at, Rank: rank}
		sizes, segments := make([]int64, len(e.Operands)), make(map[string]int64)
		err := audienceQuery.askAll(ctx, c, least, q, func(part audience.Result) {
			a.UsersCount += part.Users
			addTo(sizes, part.Sizes)
			for title, users := range part.Segments {
				segments[title] += users
			}
		}, q.scanned()...)
		if err != nil {
			return Audience{}, err
		}
		a.Empty = e.Operands.Empty(sizes)
		if rank {
			a.Segments = largestFirst(segments)
		}
		return a, nil
	})
}

var audienceQuery = query[audienceOf, audience.Result]{peers.KindAudience, heavyTimeout, func(ctx context.Context, _ *Reader, r *replica.Replica, q audienceOf) (audience.Result, error) {
	if len(q.Expr.Operands) == 0 {
		return audience.Result{}, &fault.Invalid{Reason: "the audience names no segment"}
	}
	return r.Machine.Audience(ctx, audience.Query(q))
}}

type audienceOf audience.Query

// scanned returns no operands for a ranking, which reads all segments.
func (q audienceOf) scanned() audience.Operands {
	if q.Rank {
		return nil
	}
	return q.Expr.Operands
}

func (q audienceOf) isQuick(m *fsm.Machine) bool {
	return len(q.Expr.Operands) == 0 || m.IsQuickAudience(q.Expr)
}

func (q audienceOf) weight(s cluster.Settings) int64 {
	if q.Rank {
		return weightOfAllTitles(s)
	}
	return 1
}

// audienceText is an [audienceOf] between nodes. The expression travels as text, so that the parser's checks
// and limits hold for what another node sends.
type audienceText struct {
	Expr    string
	Now, At int64
	Rank    bool
}

// CodecEncodeSelf implements [codec.Selfer].
func (q *audienceOf) CodecEncodeSelf(e *codec.Encoder) {
	e.MustEncode(audienceText{q.Expr.String(), q.Now, q.At, q.Rank})
}

// CodecDecodeSelf implements [codec.Selfer], whose caller turns a panic into an error.
func (q *audienceOf) CodecDecodeSelf(d *codec.Decoder) {
	var text audienceText
	d.MustDecode(&text)
	e, err := audience.Parse(text.Expr)
	if err != nil {
		panic(fmt.Errorf("reading the audience: %w", err))
	}
	*q = audienceOf{Expr: e, Now: text.Now, At: text.At, Rank: text.Rank}
}
