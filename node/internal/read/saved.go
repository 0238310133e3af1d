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

// failedWorkMax is the most that is put down for a scan that fails. It does not tell its work, and may have only waited.
const failedWorkMax = 2 * time.Second

// Passes keeps the state between repeated counts of one catalog's saved audiences: see [Reader.Pass]. Only one goroutine
// may use it.
type Passes struct {
	Catalog *saved.Catalog
	shards  map[uint32]audience.Pass // what was last found in each
}

// NewPasses returns passes that have counted nothing yet.
func NewPasses(of *saved.Catalog) *Passes { return &Passes{of, map[uint32]audience.Pass{}} }

// Work is the processor time of a pass.
type Work struct {
	All     time.Duration
	Busiest time.Duration // of one node
}

// Pass counts all saved audiences by a linearizable read at the instant now. It scans only the shards that have changed
// since the last pass, and returns the processor time that the scans took.
func (rd *Reader) Pass(ctx context.Context, p *Passes, now int64) (_ saved.Counts, worked Work, _ error) {
	least, err := rd.await(Freshness{Linearizable: true})
	if err != nil {
		return nil, Work{}, err
	}
	q := passOf{Revision: p.Catalog.Revision, Now: now, Known: map[uint32]uint64{}}
	for shard, found := range p.shards {
		q.Known[shard] = found.Content
	}
	if len(p.shards) == 0 {
		for _, a := range p.Catalog.Audiences {
			q.Definitions = append(q.Definitions, a.Definition)
		}
	}
	began, byNode := time.Now(), make(map[string]time.Duration)
	users, sizes := make([]int64, len(p.Catalog.Terms)), make([]int64, len(p.Catalog.Named.Operands))
	err = passQuery.askAll(ctx, rd.core(), least, q, func(part shardPass) {
		byNode[part.Node] += part.Worked
		worked = Work{worked.All + part.Worked, max(worked.Busiest, byNode[part.Node])}
		if part.Content != q.Known[part.Shard] {
			p.shards[part.Shard] = part.Pass
		}
		addTo(users, p.shards[part.Shard].Users)
		addTo(sizes, p.shards[part.Shard].Sizes)
	}, p.Catalog.Named.Operands...)
	if err != nil {
		failed := min(time.Since(began), failedWorkMax)
		return nil, Work{max(worked.All, failed), max(worked.Busiest, failed)}, err
	}
	return p.Catalog.Counts(users, sizes), worked, nil
}

func addTo(sums, more []int64) {
	for i := range min(len(sums), len(more)) {
		sums[i] += more[i]
	}
}

// passOf asks a shard to count the saved audiences. It is no [scan]: there is one pass at a time, and clients' scans must
// not make the counts old.
type passOf struct {
	Revision uint64 // of the catalog
	Now      int64
	Known    map[uint32]uint64 // by shard: see [audience.Pass.Content]

	// Definitions come with the first pass of a catalog, so that it succeeds however often they change.
	Definitions []saved.Definition
}

// catalog returns the catalog that is asked about, which is this node's own as a rule.
func (q passOf) catalog(own *saved.Catalog) (*saved.Catalog, error) {
	if own.Revision == q.Revision {
		return own, nil
	}
	if q.Definitions == nil {
		return nil, &fault.Behind{Reason: "an audience has just been saved or deleted"}
	}
	for _, d := range q.Definitions {
		if _, err := audience.Parse(d.Q); err != nil {
			return nil, err
		}
	}
	return saved.NewCatalog(q.Revision, q.Definitions), nil
}

type shardPass struct {
	Shard uint32
	Node  string // that has scanned it
	Shape fsm.Shape
	audience.Pass
}

func (p shardPass) shape() fsm.Shape { return p.Shape }

// A large shard takes minutes beside writes. A frozen node is given up long before, with its connection.
var passQuery = query[passOf, shardPass]{peers.KindPass, saved.LateSecondsMax * time.Second, func(ctx context.Context, rd *Reader, r *replica.Replica, q passOf) (shardPass, error) {
	c, err := q.catalog(rd.Document.Catalog())
	if err != nil {
		return shardPass{}, err
	}
	if err := rd.passing.Acquire(ctx, 1); err != nil {
		return shardPass{}, err
	}
	defer rd.passing.Release(1)
	found, shape, err := r.Machine.Audiences(ctx, q.Now, c.Named, c.Terms, q.Known[r.Shard])
	return shardPass{r.Shard, r.Self, shape, found}, err
}}
