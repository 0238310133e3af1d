package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv/population"
)

const (
	nightRate      = 1000 // single writes a second, to other segments
	nightExchanged = 50   // one member in so many
	smallList      = 2500
)

var (
	nightPeers = []string{thisProgram, otherProgram}
	nightSteps = []string{"import", "renewal", "emptying", "new", "same", "later", "watch", "watched", "small"}

	listReplacements = []string{"new", "same", "later", "watched"}
)

// nightRun is the workload "night" on one cluster: see the package's comment.
type nightRun struct {
	*watched
	nodes    local.Options
	database *pgx.Conn
	members  int
	first    int             // the number of the list's first member
	expiry   int64           // of the list
	touched  map[string]bool // the users of all single writes to the list
}

func (c *compareCommand) runNight(ctx context.Context, errs io.Writer) *report.Jobs {
	found := &report.Jobs{Progress: errs, About: fmt.Sprintf("night: a list of %s members, %d processors", report.Grouped(float64(c.held)), runtime.NumCPU())}
	for name, program := range map[string]string{thisProgram: c.nodes.Program, otherProgram: c.day.against} {
		if c.has(name) && program != "" {
			r := &nightRun{nodes: c.nodes, members: c.held, touched: map[string]bool{}, expiry: time.Now().Unix() + 7*daySeconds}
			r.nodes.Program, r.nodes.Postgres, r.nodes.Dir = program, "auto", filepath.Join(c.nodes.Dir, "night-"+name)
			r.nodes.Settings = r.nodes.Settings.With(local.Settings{"http": {"member_lists: true"}})
			found.Note(r.run(ctx, name, strings.Split(c.steps, ","), found))
		}
	}
	return found
}

func (r *nightRun) run(ctx context.Context, name string, steps []string, found *report.Jobs) (err error) {
	if err := os.Mkdir(r.nodes.Dir, 0o755); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.nodes.Dir)) }()
	if r.watched, err = startWatched(ctx, name, r.nodes, holding{population.Wide(0.001), time.Now().Unix()}, found); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if r.database, err = pgx.Connect(ctx, r.cluster.PostgresURL()); err != nil {
		return err
	}
	defer func() { _ = r.database.Close(ctx) }()
	if _, err := r.awaitSettled(ctx); err != nil {
		return err
	}
	for _, title := range append(r.people.Titles[:10:10], probed) {
		if _, err := r.client.Watch(ctx, title); err != nil {
			return err
		}
	}
	for _, step := range steps {
		if err := r.step(ctx, step); err != nil {
			return fmt.Errorf("%s, %s: %w", name, step, err)
		}
	}
	r.statePeaks(name + "'s night")
	return r.cluster.Run(ctx, "verify", "--wait", awaitMax.String())
}

func (r *nightRun) step(ctx context.Context, step string) error {
	title, flags := func(int) string { return "list" }, []string{"--replace"}
	switch step {
	case "emptying":
		return r.empty(ctx, step, "plain")
	case "watch":
		return r.measure(ctx, step, func() error { return r.watchList(ctx) })
	case "import", "renewal":
		title, flags, r.expiry = func(int) string { return "plain" }, nil, r.expiry+daySeconds
	case "later":
		r.first, r.expiry = r.first+r.members/nightExchanged, r.expiry+daySeconds
	case "same", "watched":
		r.first += r.members / nightExchanged
	case "small":
		title = func(i int) string { return fmt.Sprint("small-", i/smallList) }
	}
	file := filepath.Join(r.nodes.Dir, "list.csv")
	if err := r.writeList(file, title); err != nil {
		return err
	}
	page, err := r.client.Changes(ctx, client.ChangesQuery{After: "now"})
	if err != nil {
		return err
	}
	err = r.measure(ctx, step, func() error { return r.cluster.Run(ctx, "import", append(flags, file)...) })
	if err != nil || step != "watched" {
		return err
	}
	return r.checkEvents(ctx, page.Next)
}

func nightID(i int) string { return fmt.Sprintf("u%016x", uint64(i)*0x9E3779B97F4A7C15) }

func (r *nightRun) writeList(path string, title func(int) string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	fmt.Fprintln(out, "id,segment,expiry")
	for i := range r.members {
		fmt.Fprintf(out, "%s,%s,%d\n", nightID(r.first+i), title(i), r.expiry)
	}
	return errors.Join(out.Flush(), file.Sync(), file.Close())
}

// measure states what a step costs until PostgreSQL has it, and how long others wait meanwhile.
func (r *nightRun) measure(ctx context.Context, step string, do func() error) error {
	of := r.name + ", " + step
	if _, err := r.database.Exec(ctx, "CHECKPOINT"); err != nil {
		return err
	}
	before, err := readCounters(ctx, r.database)
	if err != nil {
		return err
	}
	timed := func() error {
		began, used := time.Now(), r.postgresTime()
		if err := do(); err != nil {
			return err
		}
		err := r.awaitCopyOfNow(ctx)
		r.found.State(of+", s", time.Since(began).Seconds())
		r.found.State(of+", PostgreSQL's CPU time, s", (r.postgresTime() - used).Seconds())
		return err
	}
	var writes []listWrite
	err = r.beside(ctx, of, nightRate, func() error {
		return r.probing(ctx, of, func() (err error) {
			if !slices.Contains(listReplacements, step) {
				return timed()
			}
			writes, err = r.writingToList(ctx, timed)
			return err
		})
	})
	if err == nil && len(writes) > 0 {
		err = r.stateUndone(ctx, of, writes)
	}
	if err == nil {
		err = drive.Sleep(ctx, statisticsDelay)
	}
	if err != nil {
		return err
	}
	after, err := readCounters(ctx, r.database)
	updated := after.updated - before.updated
	r.found.State(of+", WAL, MB", (after.walBytes-before.walBytes)/1e6)
	r.found.State(of+", writes to users per member", (after.inserted-before.inserted+updated+after.deleted-before.deleted)/float64(r.members))
	r.found.State(of+", HOT fraction of updates", (after.hot-before.hot)/max(1, updated))
	return err
}

// postgresTime is the processor time that the cluster's PostgreSQL has used.
func (r *nightRun) postgresTime() time.Duration {
	pids := r.cluster.Pids()
	return local.ProcessorTime(pids[len(pids)-1:])
}

// awaitCopyOfNow is [watched.awaitCopy] for a cluster that goes on taking writes. A status is up to date only about the
// replicas of the node that gives it, so one node is asked, after a linearizable read has made it catch up.
func (r *nightRun) awaitCopyOfNow(ctx context.Context) error {
	node, err := client.New(client.Options{}, r.cluster.URLs()[0])
	if err != nil {
		return err
	}
	defer node.Close()
	if _, err := node.Counts(ctx, client.Linearizable()); err != nil {
		return err
	}
	then, err := node.Cluster(ctx)
	if err != nil {
		return err
	}
	had := map[int]uint64{}
	for _, shard := range then.Shards {
		for _, replica := range shard.Replicas {
			had[shard.Shard] = max(had[shard.Shard], replica.Index)
		}
	}
	return r.await(ctx, "PostgreSQL has the list", func(s client.ClusterStatus) bool {
		return !slices.ContainsFunc(s.Shards, func(shard client.ShardStatus) bool { return shard.PostgresIndex < had[shard.Shard] })
	})
}

// empty also checks that the time has not ended before the rows were gone.
func (r *nightRun) empty(ctx context.Context, step, title string) error {
	var left uint64
	err := r.measure(ctx, step, func() error { _, err := r.client.Empty(ctx, title); return err })
	if err == nil {
		err = r.database.QueryRow(ctx, `SELECT count(*) FROM users WHERE segment = $1`, title).Scan(&left)
	}
	r.found.WantNone(r.name+", "+step+", rows left", left)
	return err
}

func (r *nightRun) watchList(ctx context.Context) error {
	_, err := r.client.Watch(ctx, "list")
	for seeded := false; !seeded && err == nil; time.Sleep(awaitEvery) {
		err = r.database.QueryRow(ctx, `SELECT EXISTS (SELECT FROM headcount_watches WHERE segment = 'list' AND seeding IS NULL)`).Scan(&seeded)
	}
	return err
}

// checkEvents expects one event for each member who was exchanged. It ignores the users of single writes.
func (r *nightRun) checkEvents(ctx context.Context, after string) error {
	want, exchanged := map[string]string{}, r.members/nightExchanged
	for i := range exchanged {
		want[nightID(r.first-1-i)], want[nightID(r.first+r.members-1-i)] = "left", "entered"
	}
	maps.DeleteFunc(want, func(id, _ string) bool { return r.touched[id] })
	for more := true; more; {
		page, err := r.client.Changes(ctx, client.ChangesQuery{After: after, Segments: []string{"list"}, Limit: 10_000})
		if err != nil {
			return err
		}
		for _, e := range page.Changes {
			if want[e.ID] != e.Change && !r.touched[e.ID] {
				return fmt.Errorf("the event %+v is wrong or repeated", e)
			}
			delete(want, e.ID)
		}
		after, more = page.Next, page.More
	}
	r.found.WantNone(r.name+", watched, missing events", uint64(len(want)))
	return nil
}
