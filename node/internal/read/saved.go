package read

import (
	"context"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/saved"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// Catalog returns the saved audiences of this node's document.
func (rd *Reader) Catalog() *saved.Catalog {
	rd.catalog.Lock()
	defer rd.catalog.Unlock()
	if s := rd.Document.Newest(); rd.catalog.last == nil || rd.catalog.last.Revision != s.AudiencesRevision {
		rd.catalog.last = saved.NewCatalog(s.AudiencesRevision, s.Audiences)
	}
	return rd.catalog.last
}

// Passes count the audiences of one catalog again and again, for one goroutine.
type Passes struct {
	Catalog *saved.Catalog
	shards  map[uint32]audience.Pass // what was last found in each
}

// NewPasses returns passes that have counted nothing yet.
func NewPasses(of *saved.Catalog) *Passes { return &Passes{of, map[uint32]audience.Pass{}} }

// Pass counts all audiences by a linearizable read at the instant now. It scans only the shards that have changed since
// the last pass, and says for how long, also if it fails.
func (rd *Reader) Pass(ctx context.Context, p *Passes, now int64) (_ saved.Counts, worked time.Duration, _ error) {
	least, err := rd.await(Freshness{Linearizable: true})
	if err != nil {
		return nil, 0, err
	}
	q := passOf{Revision: p.Catalog.Revision, Now: now, Known: map[uint32]uint64{}}
	for shard, found := range p.shards {
		q.Known[shard] = found.Content
	}
	users, sizes := make([]int64, len(p.Catalog.Terms)), make([]int64, len(p.Catalog.Titles))
	err = passQuery.askAll(ctx, rd.core(), least, q, func(part shardPass) {
		if worked += part.Worked; part.Content != q.Known[part.Shard] {
			p.shards[part.Shard] = part.Pass
		}
		addTo(users, p.shards[part.Shard].Users)
		addTo(sizes, p.shards[part.Shard].Sizes)
	}, p.Catalog.Titles...)
	if err != nil {
		return nil, worked, err
	}
	return p.Catalog.Counts(users, sizes), worked, nil
}

func addTo(sums, more []int64) {
	for i := range min(len(sums), len(more)) {
		sums[i] += more[i]
	}
}

// passOf is no [scan]: there is one pass at a time, and clients' scans must not make the counts old.
type passOf struct {
	Revision uint64 // of the catalog
	Now      int64
	Known    map[uint32]uint64 // by shard: see [audience.Pass.Content]
}

type shardPass struct {
	Shard uint32
	Shape fsm.Shape
	audience.Pass
}

func (p shardPass) shape() fsm.Shape { return p.Shape }

var passQuery = query[passOf, shardPass]{peers.KindPass, heavyTimeout, func(ctx context.Context, rd *Reader, r *replica.Replica, q passOf) (shardPass, error) {
	c := rd.Catalog()
	if c.Revision != q.Revision {
		return shardPass{}, &fault.Behind{Reason: "an audience has just been saved or deleted"}
	}
	found, shape, err := r.Machine.Audiences(ctx, q.Now, c.Titles, c.Terms, q.Known[r.Shard])
	return shardPass{r.Shard, shape, found}, err
}}
