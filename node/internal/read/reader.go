// Package read answers a node's reads. Each question has a file: counts.go, listing.go (with figures.go and since.go), lookup.go,
// history.go, history_all.go, forecast.go, overlap.go, audience.go, saved.go, members.go (with members_check.go and holdings.go), census.go
// and backup.go. Counts come from this node's memory; all others are a [query] to a replica of each shard.
// A question takes these steps, and only overlaps and audiences the second:
//
//	freshness.go   waits until this node is as fresh as the read asks
//	scans.go       admits the read to the queue of heavy reads, or refuses it (with admission.go)
//	waiting.go     repeats the steps below while a split or a replacement keeps the shards from adding up
//	sum.go         chooses shards that hold every user once
//	fanout.go      asks them at once
//	query.go       asks this node's replica of one shard, or else another node's, which runs the question's answer
//	choice.go      says which other node
//	wire.go        encodes the request and the reply
//	hedge.go       asks a second node if the first is late
package read

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/shards"
	"headcount/pg/memberlists"
	"headcount/transport"
)

// idleWorkersMax is how many goroutines wait for the next requests to shards. One to another node takes two.
const idleWorkersMax = 32

// Env is what a [Reader] is given.
type Env struct {
	Self, Cluster string    // the node's ID, and the cluster's name
	Started       time.Time // when the node started

	Clock       *clock.Clock
	Document    *document.Keeper
	Peers       *peers.Peers
	Groups      *groups.Groups
	Shards      *shards.Set
	MemberLists *memberlists.Database // nil: there is no PostgreSQL
}

// Reader answers the reads of one node. Its methods may be called from any goroutine. The methods of the same names in
// package node say what clients may rely on.
type Reader struct {
	Env
	Scans    *ScanQueue
	Listings *semaphore.Weighted // held by each list of segments that is being made
	Withheld atomic.Uint64       // users whom memory has kept out of member lists

	// Large scans that wait take no room from other reads.
	briefRequests, longRequests fanOut

	workers   *wait.Workers // ask the shards
	scanning  openScans
	passing   *semaphore.Weighted              // held while a shard is scanned for a pass
	listing   *semaphore.Weighted              // held by each member list until it has begun
	lookingUp [cluster.ShardsMax]chan struct{} // by shard: has an element for each user whose many memberships are being gathered
	last      atomic.Pointer[core]
	age       ageCache
	hedges    hedgeBudget
	backingUp atomic.Bool
	backlogs  [cluster.ShardsMax]fsm.BacklogReader
	ctx       context.Context
}

// New returns a Reader that answers other nodes too. Reads are given up when ctx ends.
func New(ctx context.Context, env Env) *Reader {
	workers := wait.NewWorkers(ctx.Done(), idleWorkersMax)
	rd := &Reader{
		Env: env, Scans: newScanQueue(runtime.GOMAXPROCS(0)), Listings: semaphore.NewWeighted(listingsMax), ctx: ctx, workers: workers,
		briefRequests: newFanOut(workers), longRequests: newFanOut(workers), passing: semaphore.NewWeighted(1),
		listing: semaphore.NewWeighted(listsMax),
	}
	for shard := range rd.lookingUp {
		rd.lookingUp[shard] = make(chan struct{}, runtime.GOMAXPROCS(0))
	}
	for kind, handler := range rd.Handlers() {
		rd.Peers.Handle(kind, handler)
		rd.Peers.Transport.MakeCancelable(kind)
	}
	return rd
}

// Handlers returns what answers the questions of other nodes.
func (rd *Reader) Handlers() map[transport.Kind]transport.Handler {
	handlers := map[transport.Kind]transport.Handler{
		peers.KindUser:     userQuery.handler(rd),
		peers.KindUsers:    admitLookups(usersQuery.handler(rd)),
		peers.KindCountsAt: countsAtQuery.handler(rd),
		peers.KindForecast: forecastQuery.handler(rd),
		peers.KindHistory:  historyQuery.handler(rd),
		peers.KindTicks:    ticksQuery.handler(rd),
		peers.KindFigures:  figuresQuery.handler(rd),
		peers.KindOverlap:  rd.Scans.handler(&rd.Scans.overlaps, overlapQuery.handler(rd)),
		peers.KindAudience: rd.Scans.handler(&rd.Scans.audiences, audienceQuery.handler(rd)),
		peers.KindFreeze:   freezeQuery.handler(rd),

		peers.KindPass:         passQuery.handler(rd),
		peers.KindBacklog:      backlogQuery.handler(rd),
		peers.KindHoldings:     holdingsQuery.handler(rd),
		peers.KindExpiries:     expiriesQuery.handler(rd),
		peers.KindPending:      pendingQuery.handler(rd),
		peers.KindUpload:       uploadQuery.handler(rd),
		peers.KindCensus:       censusQuery.handler(rd),
		peers.KindHistoryPart:  historyPartQuery.handler(rd),
		peers.KindSavedHistory: savedHistoryQuery.handler(rd),
	}
	for kind, handler := range handlers {
		handlers[kind] = withKinds(handler)
	}
	return handlers
}

// core is a [shards.Core] with the counts that were last added up by it.
type core struct {
	*shards.Core
	reader   *Reader
	offsets  []int // see [offsetsOf]
	view     atomic.Pointer[CountsView]
	building sync.Mutex
	adder    adder
}

// core returns the present core. The node must be in a cluster.
func (rd *Reader) core() *core {
	for {
		last, present := rd.last.Load(), rd.Shards.Core() // in this order, so that an older one never replaces a newer
		if last != nil && last.Core == present {
			return last
		}
		rd.last.CompareAndSwap(last, &core{Core: present, reader: rd, offsets: offsetsOf(present, rd.Self)})
	}
}
