package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/finding"
)

const (
	// backlogMax rows let the copy write one full flush while it prepares the next, which is when it is fastest.
	backlogMax   = 250_000
	backlogEvery = 100 * time.Millisecond
	catchUpMax   = 10 * time.Minute
)

// addCluster starts a program's cluster and its PostgreSQL, and fills the cluster, whose copy is still off.
func (r *dayRun) addCluster(ctx context.Context, name string) error {
	nodes := r.nodes
	nodes.Port += len(r.tables) * local.Nodes
	switch name {
	case otherProgram:
		nodes.Program = r.day.against
	case watching:
		nodes.Settings = nodes.Settings.With(local.Settings{"http": {"member_lists: true"}})
	}
	table, err := r.addTable(ctx, name)
	if err != nil {
		return err
	}
	migrate := exec.CommandContext(ctx, nodes.Program, "migrate", "up")
	migrate.Env = append(os.Environ(), "HEADCOUNT_POSTGRES_URL="+table.server.URL())
	if said, err := migrate.CombinedOutput(); err != nil {
		return fmt.Errorf("headcount migrate up: %w: %s", err, said)
	}
	w, err := startWatched(ctx, name, nodes, r.holding, r.found)
	if err != nil {
		return err
	}
	r.stops = append(r.stops, w.close)
	if err := w.writeInBulk(ctx, name, "", r.found, r.people.Memberships, r.at); err != nil {
		return err
	}
	one := &dayContender{Job: drive.Job{Name: name}, table: table, cluster: w}
	switch name {
	case thisProgram:
		one.Base = otherProgram
	case watching:
		one.Base, r.feed = thisProgram, &dayFeed{watched: w, table: table}
	}
	one.outbox = &backlog{node: drive.NewConnection(w.addresses[0], drive.Workload{}, drive.ReplyTimeout)}
	one.Open, one.CatchUp = one.outbox.pacing(drive.Repeating(w.Open)), one.outbox.awaitNone
	one.check = func(ctx context.Context) error {
		for segment, users := range table.day.Added {
			w.added[segment].Store(users)
		}
		return w.check(ctx)
	}
	r.contenders = append(r.contenders, one)
	return nil
}

// beginCopy turns the copy on in a cluster whose table was filled apart. The cluster cannot know that, and notes a gap,
// with which it would list nobody and copy every repeat. So the gap is closed, without the minutes that verify takes.
func (one *dayContender) beginCopy(ctx context.Context, settings local.Settings) error {
	const firstToNote = 12 // the version of the nodes
	hasGap := func(s client.ClusterStatus) bool {
		return slices.ContainsFunc(s.Findings, func(f client.Finding) bool { return f.Code == string(finding.PostgresGap) })
	}
	err := one.restart(ctx, settings)
	if err == nil {
		err = one.cluster.await(ctx, "the gap is noted", func(s client.ClusterStatus) bool { return hasGap(s) || s.Nodes[0].Version < firstToNote })
	}
	if err != nil {
		return err
	}
	awaited := one.cluster.await(ctx, "the gap is closed", func(s client.ClusterStatus) bool {
		_, err = one.table.conn.Exec(ctx, `DELETE FROM headcount_cursor WHERE shard < 0`) // each shard notes its own
		return err != nil || !hasGap(s)
	})
	return errors.Join(err, awaited)
}

// restart restarts a contender's cluster with the copy on, and with further settings.
func (one *dayContender) restart(ctx context.Context, settings local.Settings) error {
	w := one.cluster
	if err := w.cluster.Reconfigure(one.table.server.URL(), settings); err != nil {
		return err
	}
	w.refresh()
	one.Pids = append(w.cluster.Pids(), one.table.server.Pid())
	err := w.await(ctx, "the copy is on", func(s client.ClusterStatus) bool { return s.Settings["postgres.outbox_bytes_max"] != "" })
	if err == nil {
		_, err = w.awaitSettled(ctx)
	}
	return err
}

// backlog follows the rows in the outboxes of a node that holds every shard. Any goroutine may use it.
type backlog struct {
	sync.Mutex
	node *drive.Connection
	rows float64
	read time.Time
}

// await waits until there are at most so many rows.
func (b *backlog) await(ctx context.Context, most float64) error {
	b.Lock()
	defer b.Unlock()
	for {
		if time.Since(b.read) >= backlogEvery {
			sums, err := metricSums(b.node)
			if err != nil {
				return err
			}
			var ok bool
			if b.rows, ok = sums["headcount_shard_outbox_rows"]; !ok {
				return fmt.Errorf("the metrics lack the outbox: status %d", b.node.Reply.StatusCode())
			}
			b.read = time.Now()
		}
		if b.rows <= most {
			return nil
		}
		if err := drive.Sleep(ctx, backlogEvery); err != nil {
			return fmt.Errorf("waiting for PostgreSQL, which lacks %.0f rows: %w", b.rows, err)
		}
	}
}

// awaitNone waits until PostgreSQL has all that was acknowledged. No sender may be at work.
func (b *backlog) awaitNone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	if err := b.node.Get("/segments/count?limit=1&consistency=linearizable"); err != nil { // the node may be a follower
		return err
	}
	b.read = time.Time{}
	return b.await(ctx, 0)
}

// pacing opens senders that wait while there are more than backlogMax rows.
func (b *backlog) pacing(open drive.Opener) drive.Opener {
	return func(ctx context.Context, number int, w drive.Workload) (drive.Sender, error) {
		s, err := open(ctx, number, w)
		return pacedSender{s, ctx, b}, err
	}
}

type pacedSender struct {
	drive.Sender
	ctx     context.Context
	backlog *backlog
}

func (s pacedSender) Send(batch []drive.Membership, _ time.Time, t *drive.Tally) (pause time.Duration) {
	// What is drawn must be sent. A failure that lasts shows when the turn ends.
	_ = s.backlog.await(s.ctx, backlogMax)
	return s.Sender.Send(batch, time.Now(), t)
}
