package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv/population"
	"headcount/pg/pglocal"
)

const (
	// otherListerPorts is how far the other program's ports are above --port: those of two large clusters cannot interleave.
	otherListerPorts = 60
	// memoryEvery is long, because Linux walks all pages of a process to tell its memory.
	memoryEvery = 250 * time.Millisecond
)

// lister is a cluster whose first node is asked for member lists.
type lister struct {
	*watched
	node    *client.Client
	figures []string             // their names, in order
	turns   map[string][]float64 // by figure
}

// measureMembers times lists of members. Each program has a cluster and a PostgreSQL of its own.
func (c *audiencesCommand) measureMembers(ctx context.Context, found *report.Jobs) error {
	held := holding{population.Graded(c.scale, c.perUser), time.Now().Unix()}
	if c.parts == "members" {
		found.About = strings.TrimSpace(fmt.Sprintf("members: %s rows, %d nodes, %d turns, %d processors %s",
			report.Grouped(float64(held.people.Memberships)), c.nodes.Nodes, c.runs, runtime.NumCPU(), &c.nodes.Settings))
	}
	return withLister(ctx, thisProgram, c.nodes, held, found, func(this *lister) error {
		if c.against == "" {
			return c.timeLists(ctx, found, this)
		}
		nodes := c.nodes
		nodes.Program, nodes.Port = c.against, nodes.Port+otherListerPorts
		return withLister(ctx, otherProgram, nodes, held, found, func(other *lister) error { return c.timeLists(ctx, found, this, other) })
	})
}

// withLister runs a cluster whose copy is on until use returns. Cluster and table are filled apart, which is faster.
func withLister(ctx context.Context, name string, nodes local.Options, held holding, found *report.Jobs, use func(*lister) error) (err error) {
	w, err := startWatched(ctx, name, nodes, held, found)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.fill(ctx, "", found); err != nil {
		return err
	}
	return withTable(ctx, nodes, held, found, func(server *pglocal.Server, conn *pgx.Conn) error {
		listing := dayContender{cluster: w, table: &dayTable{server: server, conn: conn}}
		if err := listing.beginCopy(ctx, local.Settings{"http": {"member_lists: true"}}); err != nil {
			return err
		}
		if err := w.stateShards(ctx, "of "+name); err != nil {
			return err
		}
		node, err := client.New(client.Options{AttemptTimeout: time.Minute}, w.cluster.URLs()[0])
		if err != nil {
			return err
		}
		defer node.Close()
		return use(&lister{watched: w, node: node, turns: map[string][]float64{}})
	})
}

// timeLists lets the clusters take turns at each list, and states the medians.
func (c *audiencesCommand) timeLists(ctx context.Context, found *report.Jobs, listers ...*lister) error {
	paged := []string{"s5m", "s500k", "s50k", "s30k", "s20k", "s100", "last", "s5m AND NOT s500k", "s5m AND s20k", "s5m OR s50k OR s100"}
	streamed := []string{"s50k", "s5m"}
	if c.perUser == 1 {
		paged, streamed = []string{"s5m"}, []string{"s5m"}
	}
	inTurns := func(measure func(*lister) error) {
		order := slices.Clone(listers)
		for range c.runs {
			for _, l := range order {
				if err := measure(l); err != nil {
					found.Note(fmt.Errorf("%s: %w", l.name, err))
					return
				}
			}
			slices.Reverse(order) // or a machine that gets slower or faster would favour one of them
		}
	}
	for _, q := range paged {
		inTurns(func(l *lister) error { return l.timePages(ctx, q) })
	}
	for _, title := range streamed {
		inTurns(func(l *lister) error { return l.timeStream(ctx, title) })
	}
	for _, figure := range listers[0].figures {
		medians := map[string]float64{}
		for _, l := range listers {
			medians[l.name] = report.Median(l.turns[figure])
			found.State(figure+": "+l.name, medians[l.name])
		}
		if medians[otherProgram] > 0 {
			found.State(figure+": "+thisProgram+" / "+otherProgram, medians[thisProgram]/medians[otherProgram])
		}
	}
	return ctx.Err()
}

// record keeps a figure of one turn.
func (l *lister) record(figure string, value float64) {
	if l.turns[figure] == nil {
		l.figures = append(l.figures, figure)
	}
	l.turns[figure] = append(l.turns[figure], value)
	fmt.Fprintf(l.found.Progress, "turn %d: %s: %s: %.2f\n", len(l.turns[figure]), figure, l.name, value)
}

// timePages times the first page of an expression, and up to 200 later ones.
func (l *lister) timePages(ctx context.Context, q string) error {
	var times []float64
	for after := []client.ReadOption(nil); len(times) <= 200; {
		began := time.Now()
		_, next, err := l.node.Members(ctx, q, after...)
		if err != nil {
			return err
		}
		times = append(times, time.Since(began).Seconds()*1000)
		if next == "" {
			break
		}
		after = []client.ReadOption{client.After(next)}
	}
	if first := q + ", first page, ms"; l.turns[first] == nil { // later turns find it cached
		l.record(first, times[0])
	}
	l.record(q+", median page, ms", report.Median(times))
	l.record(fmt.Sprintf("%s, slowest of %d pages, ms", q, len(times)), slices.Max(times))
	return nil
}

// timeStream reads a whole segment, watches the nodes' memory, and compares with the count.
func (l *lister) timeStream(ctx context.Context, title string) error {
	before := l.resident()
	peaks := slices.Clone(before)
	began, sampled := time.Now(), time.Time{}
	users, last := uint64(0), ""
	for id, err := range l.node.AllMembers(ctx, title) {
		if err != nil {
			return err
		} else if id <= last {
			return fmt.Errorf("%s lists %q after %q", title, id, last)
		}
		last, users = id, users+1
		if users%10_000 == 1 && time.Since(sampled) >= memoryEvery {
			for node, resident := range l.resident() {
				peaks[node] = max(peaks[node], resident)
			}
			sampled = time.Now()
		}
	}
	l.record(title+", stream, s", time.Since(began).Seconds())
	l.record(title+", stream, members", float64(users))
	l.record(title+", stream, resident before, MiB", before[0])
	l.record(title+", stream, resident at most, MiB", peaks[0])
	if len(peaks) > 1 {
		l.record(title+", stream, fullest other node before, MiB", slices.Max(before[1:]))
		l.record(title+", stream, fullest other node at most, MiB", slices.Max(peaks[1:]))
	}
	counted, err := l.node.Audience(ctx, title)
	if err == nil && counted.UsersCount != users {
		return fmt.Errorf("%s lists %d members, and counts %d", title, users, counted.UsersCount)
	}
	return err
}
