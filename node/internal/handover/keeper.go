// Package handover takes the leaderships and the clients off this node while it is unfit or drained. Package fitness
// has the rules.
//
//	meter.go   measures the disk and the scheduler
//	keeper.go  judges the node twice a second, and says what it has found
//	others.go  says whether enough other nodes can take the clients
//	act.go     hands over what the node leads, and gives elections the time that slow disks need
//
// Only the probe waits for the disk, and nothing here waits long for Raft's main loop, which may.
package handover

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/internal/wait"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/fitness"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
)

// Env is what a [Keeper] is given.
type Env struct {
	Self          string       // the node's ID
	PostgresError func() error // why this node cannot use the cluster's copy, if there is one
	IsBackingUp   func() bool

	Dir      *datadir.Dir
	Document *document.Keeper
	Peers    *peers.Peers
	Groups   *groups.Groups
	Logger   *slog.Logger
}

// Keeper has this node's verdict on itself. Its methods may be called from any goroutine.
type Keeper struct {
	Env
	latest atomic.Pointer[verdict]
	judged wait.Signal
	ready  readyNodes

	probing metric.Stopwatch
	probed  atomic.Int64 // the shorter time of the last two probes of the disk
}

type verdict struct {
	fitness.Record
	signs fitness.Signs
}

// New returns the Keeper of a fit node. Run [Keeper.ProbeDisk], [Keeper.Judge] and [Keeper.Act].
func New(env Env) *Keeper {
	k := &Keeper{Env: env}
	k.ready.unreadyAt = map[string]time.Time{}
	k.latest.Store(new(verdict))
	return k
}

// Judge renews the verdict until ctx ends.
func (k *Keeper) Judge(ctx context.Context) {
	for ctx.Err() == nil {
		delay, used := awaitInterval(ctx)
		k.noteReadyNodes(time.Now())
		others, roundTrip := k.hearFellows()
		own := fitness.Signs{
			Sync: k.syncTime(), Delay: delay, RoundTrip: roundTrip, NoPostgres: k.PostgresError() != nil,
			Processors: runtime.GOMAXPROCS(0), Used: used, Saving: k.isSaving(),
		}
		last := k.latest.Load()
		next := last.Next(own, others)
		k.latest.Store(&verdict{next, own})
		k.Peers.SetGrade(next.Grade)
		k.judged.Notify() // first, since the log may be on the disk that hangs
		switch {
		case last.Grade <= fitness.Recovering && next.Grade > fitness.Recovering:
			k.Logger.Warn("this node is unfit to lead", "why", next.Why, "untilWellFor", next.Probation)
		case last.Grade != fitness.Fit && next.Grade == fitness.Fit:
			k.Logger.Info("this node is fit to lead again")
		}
	}
}

// hearFellows returns the signs of the fellow voters that answer, and the round trip to the nearer half of them.
func (k *Keeper) hearFellows() (signs []fitness.Signs, roundTrip time.Duration) {
	var trips []time.Duration
	for _, id := range fellows(k.Document.Newest(), k.Self) {
		if r, heard := k.Peers.Latest(id); heard {
			signs, trips = append(signs, r.Signs()), append(trips, k.Peers.RoundTrip(id))
		}
	}
	return signs, fitness.RoundTrip(trips, signs)
}

// fellows returns the other nodes that vote in a node's shards, and so have much the same work. If it has no shard, it
// returns the other nodes of the cluster group.
func fellows(s *cluster.State, self string) (ids []string) {
	for _, shard := range s.Shards {
		if shard.IsOn(self) {
			ids = append(ids, shard.Voters...)
		}
	}
	if len(ids) == 0 {
		ids = s.NodeIDs()
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == self })
}

// Report returns what this node tells the others.
func (k *Keeper) Report() peers.Fitness {
	last := k.latest.Load()
	f := peers.Fitness{Signs: last.signs, Grade: last.Grade, Unready: k.Unready()}
	f.Sync = k.syncTime() // as it is now, or disks that stall together would each seem the first
	return f
}

// Unready says why clients should use other nodes, "" unless this one is slow or drained, and [Keeper.OthersSuffice].
func (k *Keeper) Unready() string {
	switch {
	case !k.isAvoided(k.Self) || !k.Peers.InForce(peers.Version060) || !k.OthersSuffice(): // an older program may be as slow
		return ""
	case k.Document.Newest().Nodes[k.Self].Drained:
		return "this node is drained"
	}
	return "this node is slow: " + k.latest.Load().Why
}

func (k *Keeper) isAvoided(id string) bool {
	return k.Peers.Grade(id).IsSlow() || k.Document.Newest().Nodes[id].Drained
}

// Findings says why this node is not fit, if it is not.
func (k *Keeper) Findings() []finding.Finding {
	last := k.latest.Load()
	f := finding.New(finding.NodeUnfit, "%s", last.Why).On(k.Self)
	switch last.Grade {
	case fitness.Fit:
		return nil
	case fitness.Recovering:
		f.Message = "it is recovering; when it was last unfit to lead, the cause was: " + last.Why
		f = f.Advise("find the cause if this recurs; it may lead again once it has been well for %v", last.Probation)
	case fitness.Distant:
		f.Severity = finding.Info
		f = f.Advise("check its network, unless it is meant to be far from the other nodes")
	case fitness.NoPostgres:
		if err := k.PostgresError(); err != nil {
			f.Message += ": " + strings.Join(strings.Fields(err.Error()), " ") // pgx's has several lines
		}
		f = f.Advise("check its postgres.url, and its way to the server; the other nodes copy meanwhile")
	}
	return []finding.Finding{f}
}
