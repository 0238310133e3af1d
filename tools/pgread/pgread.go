// Package pgread reads PostgreSQL in one snapshot, and waits until the database has what the cluster has.
package pgread

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// The pause between two looks at the copy doubles.
const pauseMin, pauseMax = 10 * time.Millisecond, 250 * time.Millisecond

// Snapshot calls read in one snapshot, without a time limit. zone applies to timestamps without a time zone.
func Snapshot(ctx context.Context, c *pgx.Conn, zone *time.Location, read func(pgx.Tx) error) error {
	return pgx.BeginTxFunc(ctx, c, snapshot(c, map[string]string{"timezone": zone.String()}), read)
}

// Start begins a transaction like that of [Snapshot], beside one that may be open on another connection. The caller must roll it
// back. It does not wait long for a lock, because whoever holds it up may be waiting for that other transaction.
func Start(ctx context.Context, c *pgx.Conn, zone *time.Location) (pgx.Tx, error) {
	return c.BeginTx(ctx, snapshot(c, map[string]string{"timezone": zone.String(), "lock_timeout": "30s"}))
}

func snapshot(c *pgx.Conn, settings map[string]string) pgx.TxOptions {
	o := pgurl.Of(c).Begin(pgurl.Tx{Snapshot: true, Unlimited: true, Settings: settings})
	o.BeginQuery += "; " + pglayout.SQLAllowPolicies
	return o
}

// AwaitCopy waits until PostgreSQL has caught up with the cluster's status, and with a version, and reports whether it did so by the
// deadline. A status may be a few seconds old. It does not wait for a table that the cluster does not write to.
func AwaitCopy(ctx context.Context, headcount *client.Client, database *pgx.Conn, v client.Version, deadline time.Time) (bool, error) {
	then, err := headcount.Cluster(ctx)
	if err != nil {
		return false, err
	}
	for pause := pauseMin; then.Postgres.Configured; pause = min(2*pause, pauseMax) {
		now, err := headcount.Cluster(ctx)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(then.Shards, func(s client.ShardStatus) bool { return s.Leader == "" }) {
			then = now // what a shard without a leader has is not known
		}
		if copied(v, then, now) {
			if back, err := setBack(ctx, database, now); err != nil || !back {
				return err == nil, err
			}
		}
		if time.Now().After(deadline) {
			return false, nil
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(pause):
		}
	}
	return true, nil
}

// copied reports whether PostgreSQL has now a version, and what each shard had then.
func copied(v client.Version, then, now client.ClusterStatus) bool {
	had := map[int]uint64{}
	maps.Copy(had, v)
	for _, shard := range then.Shards {
		for _, r := range shard.Replicas {
			had[shard.Shard] = max(had[shard.Shard], r.Index)
		}
	}
	for _, shard := range now.Shards {
		leader := slices.IndexFunc(shard.Replicas, func(r client.ReplicaStatus) bool { return r.Node == shard.Leader })
		if leader < 0 || shard.Replicas[leader].Index < had[shard.Shard] {
			return false // the state of its outbox is unknown
		}
		if shard.OutboxRows > 0 && shard.PostgresIndex < had[shard.Shard] {
			return false
		}
		delete(had, shard.Shard)
	}
	return len(had) == 0 // or this node has yet to hear of a split
}

// setBack reports whether PostgreSQL lacks what the cluster has copied, because it was restored or
// failed over. The cluster will copy that again. A database without the cluster's cursors is not its copy.
func setBack(ctx context.Context, database *pgx.Conn, now client.ClusterStatus) (bool, error) {
	var has pglayout.Copy
	err := Snapshot(ctx, database, time.UTC, func(tx pgx.Tx) (err error) {
		if _, granted, err := pglayout.Privilege(ctx, tx, "SELECT"); err != nil || !granted {
			return err
		}
		has, err = pglayout.ReadCopy(ctx, tx, now.Cluster.Incarnation)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("checking whether the copy was set back: %w", err)
	}
	for _, shard := range now.Shards {
		if len(has.Progress) > 0 && has.Progress[uint32(shard.Shard)].Done < shard.PostgresIndex {
			return true, nil
		}
	}
	return false, nil
}
