// Package seat makes sure that one cluster at a time uses a database. Each node of that cluster keeps a [pglayout.Seat] there,
// and every other transaction of a node begins with a [pglayout.SeatGuard]. docs/design/OWNERSHIP.md has the rules and their reasons.
package seat

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/internal/pg/pglayout"
	"headcount/internal/pg/pgurl"
	"headcount/internal/wait"
)

const (
	// lookEvery is how often a node renews its seat, or looks at the seats of others.
	lookEvery = time.Second
	// lookMax ends a look that would wait for ever on a dead network.
	lookMax = 30 * time.Second
	// resyncWaitMax is enough to see whether the other cluster shows any activity.
	resyncWaitMax = 3 * stillLooks * lookEvery
)

// renewing does not wait for the disk or a standby: a renewal that is lost in a crash is made again. Nor does it wait
// long for a lock, because the checks of the database's health need the same connection.
var renewing = pgurl.Tx{Settings: map[string]string{"synchronous_commit": "off", "lock_timeout": "500ms"}}

// Cluster is what a [Keeper] needs of its node.
type Cluster interface {
	// Seat returns this node's seat. It has no incarnation while the node is in no cluster.
	Seat() pglayout.Seat
	// Places returns the places of this node and of the nodes that it hears, and whether these nodes are a majority.
	Places() (places []int64, isMajority bool)
	// MayHaveOlderNodes reports whether a node has not told its place, and may thus move cursors without a seat.
	MayHaveOlderNodes() bool
	// Record returns the cluster's record of [finding.PostgresTaken], or nil.
	Record() *finding.Record
	// Sync waits until Record includes all that the cluster has decided.
	Sync(context.Context) error
	// Now returns the cluster's time in Unix seconds.
	Now() int64
}

// Keeper keeps a node's seat. Any goroutine may use it.
type Keeper struct {
	// Cluster is set once, before any use. Without it, there are no seats, and any cluster may use the database.
	Cluster Cluster

	pool   *pgurl.Pool // whose guard asks for no seat
	logger *slog.Logger

	turn     chan struct{} // a lock, which guards the next two
	contest  contest
	lookedAt time.Time

	insisting atomic.Int32 // resyncs that wait
	keptOut   atomic.Pointer[finding.Finding]
	decided   atomic.Bool // the last look has ended with a seat, or with keptOut
}

// New returns a Keeper that has no seat yet.
func New(pool *pgurl.Pool, logger *slog.Logger) *Keeper {
	return &Keeper{pool: pool, logger: logger, turn: make(chan struct{}, 1)}
}

// Guard returns the statement that checks the seat, with a leading semicolon so that it can follow a [pglayout.Guard]. It returns
// "" if there are no seats.
func (k *Keeper) Guard() string {
	if k == nil || k.Cluster == nil {
		return ""
	}
	places, _ := k.Cluster.Places()
	return ";" + pglayout.SeatGuard(k.Cluster.Seat().Incarnation, places)
}

// Keep takes a seat when it may, and renews it, until ctx ends.
func (k *Keeper) Keep(ctx context.Context) {
	wait.Every(ctx, lookEvery, func() {
		if _, err := k.look(ctx); err != nil {
			k.logger.Debug("this node's seat in PostgreSQL is not renewed", "err", err) // the copy and the findings say why
		}
	})
}

// Findings says that the cluster is kept out, if it is. known is false while that is not decided.
func (k *Keeper) Findings() (found []finding.Finding, known bool) {
	if f := k.keptOut.Load(); f != nil {
		found = append(found, *f)
	}
	return found, k.decided.Load()
}

// KeptOut is the error of a cluster whose database belongs to another.
type KeptOut struct{ Finding finding.Finding }

func (e *KeptOut) Error() string { return e.Finding.Message }

// Await returns nil once the node has a seat. It waits while it is not known whether another cluster is alive, and fails
// with a [*KeptOut] or an error of PostgreSQL.
func (k *Keeper) Await(ctx context.Context) error {
	for k != nil && k.Cluster != nil {
		seated, err := k.look(ctx)
		if f := k.keptOut.Load(); f != nil && (err == nil || !k.isDismissed()) { // nor may the caller create missing tables
			return &KeptOut{*f}
		}
		if seated || err != nil {
			return err
		}
		wait.Pause(ctx, lookEvery/4)
	}
	return nil
}

func (k *Keeper) isDismissed() bool {
	record := k.Cluster.Record()
	return record != nil && record.Dismissed
}

// Insist is [Keeper.Await] for a resync, with which an operator says that the other cluster has ended. So the node takes over if
// that cluster shows no activity, even if it was seen alive before.
func (k *Keeper) Insist(ctx context.Context) error {
	if k == nil {
		return nil
	}
	k.insisting.Add(1)
	defer k.insisting.Add(-1)
	for began := time.Now(); ; wait.Pause(ctx, lookEvery/4) {
		err := k.Await(ctx)
		if _, isKeptOut := errors.AsType[*KeptOut](err); !isKeptOut || time.Since(began) > resyncWaitMax {
			return err
		}
	}
}

// look renews the seat, or tries to take one.
func (k *Keeper) look(ctx context.Context) (seated bool, err error) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	own := k.Cluster.Seat()
	if own.Incarnation == "" {
		return false, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	err = k.pool.Transact(ctx, renewing, func(tx pgx.Tx) (err error) {
		if seated, err = own.Renew(ctx, tx); seated || err != nil {
			return err
		}
		seated, err = k.contend(ctx, tx, own)
		return err
	})
	if err == nil && !seated && k.contest.mayTakeOver(own, k.Cluster.Record()) {
		seated, err = k.takeOver(ctx, own)
	}
	k.conclude(own, seated && err == nil, err)
	return seated && err == nil, err
}

// contend takes a seat that nobody disputes, or else notes what the other cluster has done.
func (k *Keeper) contend(ctx context.Context, tx pgx.Tx, own pglayout.Seat) (seated bool, err error) {
	o, err := pglayout.ReadOccupancy(ctx, tx, own.Incarnation, false)
	if err != nil {
		return false, err
	}
	places, isMajority := k.Cluster.Places()
	isFellow := func(s pglayout.Seat) bool {
		return s.Incarnation == own.Incarnation && slices.Contains(places, s.Place)
	}
	k.contest.isMixed = k.Cluster.MayHaveOlderNodes()
	switch {
	case o.Latest == "" && k.keptOut.Load() != nil && !k.isDismissed(): // the owner's database is being restored
		k.contest.looked = false
	case o.Latest == "" || slices.ContainsFunc(o.Seats, isFellow):
		return true, own.Take(ctx, tx)
	case !isMajority && len(o.Seats) > 0:
		k.contest.looked = false
	case time.Since(k.lookedAt) >= lookEvery*9/10: // others than Keep ask more often
		k.contest.look(o, k.Cluster.Now())
		k.lookedAt = time.Now()
	}
	k.contest.insisted = k.insisting.Load() > 0
	return false, nil
}

// takeOver evicts the other cluster, unless it has given a sign since the last look.
func (k *Keeper) takeOver(ctx context.Context, own pglayout.Seat) (seated bool, err error) {
	before, isOwn := k.contest.last, k.contest.isOwnAlready(own)
	if !isOwn && (k.Cluster.Sync(ctx) != nil || !k.contest.mayTakeOver(own, k.Cluster.Record())) {
		return false, nil
	}
	err = k.pool.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error {
		now, err := pglayout.ReadOccupancy(ctx, tx, own.Incarnation, !isOwn)
		if seated = err == nil && !k.contest.differs(now); !seated {
			return err
		}
		if !isOwn {
			k.logger.Info("the last owner of PostgreSQL is silent, so this cluster takes over", "incarnation", before.Latest)
			if err := pglayout.Evict(ctx, tx); err != nil {
				return err
			}
		}
		return own.Take(ctx, tx)
	})
	return seated, err
}

// conclude publishes the outcome of a look. A failure keeps the finding, and has the still looks counted anew.
func (k *Keeper) conclude(own pglayout.Seat, seated bool, failure error) {
	switch {
	case failure != nil:
		k.contest.looked = false
		k.decided.Store(false)
	case seated:
		k.contest = contest{}
		k.keptOut.Store(nil)
		k.decided.Store(true)
	case k.contest.isKeptOut(own, k.Cluster.Record()):
		f := finding.New(finding.PostgresTaken, "%s. So this cluster leaves the database alone: writes wait in the outbox, and lists and the feed are refused",
			k.contest.describe(own)).At(k.contest.aliveAt)
		k.keptOut.Store(&f)
		k.decided.Store(true)
	default:
		k.keptOut.Store(nil)
		k.decided.Store(false)
	}
}
