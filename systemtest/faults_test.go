package systemtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// writesGoOn is the promise: with one node of three gone, no write waits longer.
const writesGoOn = 5 * time.Second

func TestLeaderKilled(t *testing.T) {
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Usual(t))

	load.Reach(load.Percent(15))
	first := c.LeaderOf(0)
	c.Kill(first)
	load.Reach(load.Acknowledged() + load.Percent(15)) // without the node
	c.Start(first)
	c.WaitReady(first)

	second := anotherLeader(c, first)
	c.Kill(second)
	load.Reach(load.Acknowledged() + load.Percent(15))
	c.Start(second)
	c.WaitReady(second)

	result := load.Finish()
	result.MustNotWait(t, writesGoOn)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}

// anotherLeader returns a node that leads a shard and is not the given one, or,
// where a single node leads all shards, that node.
func anotherLeader(c *harness.Cluster, other *harness.Node) *harness.Node {
	c.T.Helper()
	for shard := c.Shards() - 1; shard >= 0; shard-- {
		if leader := c.LeaderOf(shard); leader != other {
			return leader
		}
	}
	return c.LeaderOf(0)
}

func TestNodePaused(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Usual(t))

	load.Reach(load.Percent(20))
	paused := c.LeaderOf(0)
	before := load.Acknowledged()
	c.Pause(paused)
	time.Sleep(10 * time.Second)
	c.Resume(paused)
	if load.Acknowledged() == before {
		t.Error("nothing was acknowledged while one node was stopped")
	}

	result := load.Finish()
	// A writer first has to give up on the stopped node.
	result.MustNotWait(t, harness.AttemptTimeout+writesGoOn)
	c.WaitReady(paused)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}

func TestPostgresDown(t *testing.T) {
	harness.ParallelHeavy(t)
	const outage = 20 * time.Second
	dir, port := filepath.Join(postgres.Dir(t), "postgres"), harness.FreePorts(t, 1)
	server := postgres.Start(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	database := postgres.CreateDatabase(t, server.URL(), "systemtest")
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Usual(t))

	load.Reach(load.Percent(20))
	server.Kill()
	down := time.Now()
	t.Log("PostgreSQL is down")
	load.Reach(load.Acknowledged() + load.Percent(20))
	harness.Eventually(t, time.Minute, "writes gathering in the outbox", func() error { return outboxGrew(c) })
	harness.Eventually(t, time.Minute, "all nodes telling why", func() error { return tellFailures(c, true) })
	time.Sleep(time.Until(down.Add(outage)))
	server = postgres.Start(t, dir, port)
	t.Log("PostgreSQL is up")

	result := load.Finish()
	result.MustNotWait(t, outage/2)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
	harness.Eventually(t, time.Minute, "all nodes telling of no failure", func() error { return tellFailures(c, false) })
}

// tellFailures checks whether each node says of each shard that PostgreSQL takes nothing of it.
func tellFailures(c *harness.Cluster, want bool) error {
	for _, n := range c.Nodes {
		view, err := harness.GetCluster(context.Background(), n.Base)
		if err != nil {
			return err
		}
		for _, shard := range view.Shards {
			if got := shard.Failure != ""; got != want {
				return fmt.Errorf("%s says of shard %d: %q", n.ID, shard.Shard, shard.Failure)
			}
		}
	}
	return nil
}

// PostgreSQL loses what it had committed last, as by failing over to a standby that was
// behind, while writes go on: it gets all of it again.
func TestPostgresSetBack(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Light(t))

	load.Reach(load.Percent(20))
	postgres.Execute(t, database, `
		begin isolation level repeatable read;
		create table old_users as table users;
		create table old_cursor as table headcount_cursor;
		commit`)
	load.Reach(load.Percent(60))
	postgres.Execute(t, database, `
		begin;
		lock table users, headcount_cursor in access exclusive mode;
		delete from users; insert into users table old_users;
		delete from headcount_cursor; insert into headcount_cursor table old_cursor;
		commit`)

	result := load.Finish()
	harness.Eventually(t, time.Minute, "PostgreSQL having everything again", func() error {
		table, err := workload.ReadTable(context.Background(), database)
		if err != nil {
			return err
		}
		return workload.SameMap(table, result.Model)
	})
	workload.Verify(t, c.Nodes, result.Model, 60, database)
	for _, n := range c.Nodes {
		if got, err := harness.SendWithin(context.Background(), 10*time.Second, harness.Request{Method: "GET", URL: n.Base + "/metrics"}); err != nil {
			t.Error(err)
		} else if strings.Contains(string(got.Body), "headcount_postgres_gaps_total") && !strings.Contains(string(got.Body), "headcount_postgres_gaps_total 0") {
			t.Errorf("%s reports a gap", n.ID)
		}
	}
}

// outboxGrew wants more rows waiting than a flush takes when PostgreSQL is up.
func outboxGrew(c *harness.Cluster) error {
	view, err := harness.GetCluster(context.Background(), c.Nodes[0].Base)
	if err != nil {
		return err
	}
	var rows int64
	for _, shard := range view.Shards {
		rows += shard.OutboxRows
	}
	if rows < 100 {
		return fmt.Errorf("%d rows are in the outbox", rows)
	}
	return nil
}

func TestWholeClusterKilled(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Usual(t))

	load.Reach(load.Percent(40))
	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)

	result := load.Finish()
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}

// TestReadyMeansCaughtUp is what a rolling restart goes by: once a node that was
// away says it is ready, it has what was acknowledged without it, and the next
// node may go.
func TestReadyMeansCaughtUp(t *testing.T) {
	c := harness.StartCluster(t, harness.Settings{})
	away := c.Nodes[2]
	c.Kill(away)
	options := workload.Light(t)
	options.PerSecond = 400 // 10 s: by then a leader rarely tries to reach a dead node
	result := workload.Start(t, harness.Bases(c.Nodes[:2]), options).Finish()

	c.Start(away)
	began := time.Now()
	c.WaitReady(away)
	if err := workload.CompareCounts(away, result.Model); err != nil {
		t.Errorf("%s became ready after %v, but: %v", away.ID, time.Since(began), err)
	}

	stalled := workload.WatchStalls(t)
	c.Kill(c.Nodes[0])
	killed := time.Now()
	for i := range 20 { // some for each shard
		r := workload.NewRecord(fmt.Sprintf("after-%d", i), workload.Segments[0], time.Now().Add(time.Hour).Unix())
		workload.MustWriteEventually(t, c.Nodes[1], r)
		result.Model.Write(r)
	}
	if waited, limit := time.Since(killed), harness.Scaled(writesGoOn)+stalled(); waited > limit {
		t.Errorf("writes to every shard took %v after the next node was killed, want at most %v", waited, limit)
	}
	workload.Verify(t, []*harness.Node{c.Nodes[1], away}, result.Model, 60, "")
}

// TestQuietMix has no fault, so every reply of the mix is certain.
func TestQuietMix(t *testing.T) {
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	options := workload.Usual(t)
	options.Writes, options.PerSecond = min(options.Writes, 10_000), 5000
	load := workload.Start(t, harness.Bases(c.Nodes), options)

	result := load.Finish()
	if result.Mismatches > 0 {
		t.Errorf("%d writes were answered with another status than the model's: %s", result.Mismatches, result.FirstOdd)
	}
	if result.Unknowns+result.Repeats > 0 && result.Stalled < 300*time.Millisecond { // after that others may lead
		t.Errorf("%d attempts had no outcome and %d were not applied, with every node up", result.Unknowns, result.Repeats)
	}
	workload.Verify(t, c.Nodes, result.Model, 60, database)

	// And an unchanged model after a clean stop of every node, as an operator does it.
	for _, n := range c.Nodes {
		if err := n.Process.Stop(syscall.SIGTERM, harness.Scaled(20*time.Second)); err != nil {
			t.Error(err)
		}
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}
