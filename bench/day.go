package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/population"
)

const (
	postgresAlone    = "postgresql"
	postgresAndRedis = "redis+postgresql"
	watching         = "watching"

	daySeconds      = 24 * 3600
	defaultLifetime = 14 * daySeconds // as in cluster.yml

	// What the population has left before the day: all were last seen one to two days ago. At the rates measured, a day has
	// several times as many writes as there are memberships. An expiry beyond this range comes from a write.
	heldLifetimeMin = defaultLifetime - 2*daySeconds
	heldLifetimeMax = defaultLifetime - daySeconds
)

var dayPeers = []string{thisProgram, otherProgram, postgresAlone, postgresAndRedis, watching}

// dayOptions are the flags of compare that only the workload "day" has.
type dayOptions struct {
	against         string
	scale           float64
	repeats         int
	repeatsSettings local.Settings
	bulkOnly        bool
	dailyCheck      bool
	expiries        int
}

func (o *dayOptions) define(flags *flag.FlagSet) {
	flags.StringVar(&o.against, "against", "", "day, views, night: another headcount `program`, which is measured in the same way")
	flags.Float64Var(&o.scale, "scale", 1, "day, views: `factor` for the 100 million memberships that are held")
	flags.IntVar(&o.repeats, "repeats", 1, "day: above 1, the clusters are also measured with each membership written so many `times`")
	flags.Var(&o.repeatsSettings, "repeats-set", "day: a `key` that headcount and watching get before the repeats, like write.expiry_step=1d; may be repeated")
	flags.BoolVar(&o.bulkOnly, "bulk-only", false, "day: leave out single writes, renewals alone and new users alone")
	flags.BoolVar(&o.dailyCheck, "daily-check", false, "day: measure in bulk again twice while the copy is being checked, and then once more without")
	flags.IntVar(&o.expiries, "expiries", 0, "day: at the end, so many `memberships` of watching expire together, and are read from its feed")
}

func (c *compareCommand) validateDay() error {
	missing := peers.PostgresMissing()
	if missing == "" && c.has(postgresAndRedis) {
		missing = peers.RedisMissing()
	}
	switch {
	case missing != "":
		return fmt.Errorf("--workload day: install %s", missing)
	case c.day.against == "" && c.only != "" && c.has(otherProgram):
		return errors.New("--only against needs --against")
	case c.day.repeatsSettings != nil && c.day.repeats == 1:
		return errors.New("--repeats-set needs --repeats")
	case c.day.expiries != 0 && !c.has(watching):
		return errors.New("--expiries needs watching in --only")
	}
	return errors.Join(validatePopulation("wide", c.day.scale), within("repeats", c.day.repeats, 1, 100), within("expiries", c.day.expiries, 0, expiriesMax))
}

// dayRun is one run of the workload "day": see the package's comment.
type dayRun struct {
	*compareCommand
	holding
	found      *report.Jobs
	tables     []*dayTable
	contenders []*dayContender
	feed       *dayFeed       // nil: nothing is watched
	stops      []func() error // of what was started, in that order
}

// dayContender is a row of the results.
type dayContender struct {
	drive.Job // without its load
	table     *dayTable
	cluster   *watched                    // nil: it is a peer
	outbox    *backlog                    // of the cluster
	check     func(context.Context) error // of what it has beside its table; nil: nothing
}

func (c *compareCommand) newDayRun(errs io.Writer) *dayRun {
	r := &dayRun{compareCommand: c, holding: holding{population.Wide(c.day.scale), time.Now().Unix()}}
	r.found = &report.Jobs{Progress: errs, About: strings.TrimSpace(fmt.Sprintf("%s: %s memberships of %s users, %d connections, %d turns of %s, %d processors %s",
		c.workload, report.Grouped(float64(r.people.Memberships)), report.Grouped(float64(r.people.Users)), c.connections, c.runs, c.duration, runtime.NumCPU(), &c.nodes.Settings))}
	return r
}

func (c *compareCommand) runDay(ctx context.Context, errs io.Writer) *report.Jobs {
	r := c.newDayRun(errs)
	if err := r.setUp(ctx); err != nil {
		r.found.Note(err)
	} else {
		r.found.State("set-up, s", float64(time.Now().Unix()-r.filled))
		r.measure(ctx, fmt.Sprintf("%d writes a request", c.bulk), c.bulk, r.contenders)
		if !c.day.bulkOnly {
			r.measure(ctx, "single writes", 0, r.contenders)
			r.measureMix(ctx, "renewals alone", 0)
			r.measureMix(ctx, "new users alone", 10)
		}
		if r.day.dailyCheck {
			r.found.Note(r.measureChecks(ctx))
		}
		r.found.Note(r.measureRepeats(ctx))
		r.check(ctx)
		if r.feed != nil {
			r.found.Note(r.feed.checkDay(ctx))
			if c.day.expiries > 0 {
				r.found.Note(r.feed.measureExpiries(ctx, c.day.expiries))
			}
			r.found.Note(r.feed.unwatch(ctx))
		}
	}
	r.stop()
	return r.found
}

func (r *dayRun) stop() {
	for _, stop := range slices.Backward(r.stops) {
		r.found.Note(stop())
	}
}

// expiry returns the expiry that a membership has before the day begins.
func (r *dayRun) expiry(m population.Membership) int64 {
	return r.filled + heldLifetimeMin + m.Lifetime*(heldLifetimeMax-heldLifetimeMin)/population.LifetimeMax
}

// at returns membership i of the population, for [store.writeInBulk].
func (r *dayRun) at(i int) drive.Membership {
	m := r.people.At(i)
	return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: r.expiry(m)}
}

func (r *dayRun) setUp(ctx context.Context) error {
	for _, name := range []string{watching, thisProgram, otherProgram} { // each takes its turns next to its base
		if r.has(name) && (name != otherProgram || r.day.against != "") {
			if err := r.addCluster(ctx, name); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if r.has(postgresAlone) || r.has(postgresAndRedis) {
		if err := r.addPeers(ctx); err != nil {
			return err
		}
	}
	if err := r.loadTables(ctx); err != nil || r.feed == nil {
		return err
	}
	return r.feed.watch(ctx)
}

// loadTables fills the tables, and turns the copy of the clusters on.
func (r *dayRun) loadTables(ctx context.Context) error {
	fmt.Fprintf(r.found.Progress, "filling and renewing %d tables\n", len(r.tables))
	var loading sync.WaitGroup
	failures := make([]error, len(r.tables))
	for i, t := range r.tables {
		loading.Go(func() { failures[i] = t.load(ctx, r.people, r.expiry) })
	}
	loading.Wait()
	err := errors.Join(failures...)
	for _, one := range r.contenders {
		if one.cluster != nil && err == nil {
			err = one.beginCopy(ctx, nil)
		}
	}
	return err
}

// measure has the contenders take turns, and states what that has cost their databases.
func (r *dayRun) measure(ctx context.Context, subject string, bulk int, contenders []*dayContender) {
	var turns []drive.Turn
	for _, one := range contenders {
		j := one.Job
		j.Connections = r.connections
		j.Load = drive.Workload{People: r.people, Segments: 1, Bulk: bulk, DefaultLifetime: true, Source: one.table.next}
		turns = append(turns, drive.Turn{j})
	}
	r.found.Measure(ctx, subject, r.runs, r.duration, turns...)
	if drive.Sleep(ctx, statisticsDelay) != nil {
		return
	}
	for _, t := range r.tables {
		r.found.Note(t.stateCosts(ctx, subject, r.found))
	}
}

func (r *dayRun) clusters() []*dayContender {
	return slices.DeleteFunc(slices.Clone(r.contenders), func(one *dayContender) bool { return one.cluster == nil })
}

// measureMix measures the clusters with so many new users in ten writes.
func (r *dayRun) measureMix(ctx context.Context, subject string, tenths int) {
	for _, one := range r.clusters() {
		one.table.day.Mix(tenths)
		defer one.table.day.Mix(1)
	}
	r.measure(ctx, subject, r.bulk, r.clusters())
}

// measureChecks puts the turns with a check between those without, so that a machine that gets slower or faster favours neither.
func (r *dayRun) measureChecks(ctx context.Context) error {
	checkEvery := func(every string) (err error) {
		for _, one := range r.clusters() {
			err = errors.Join(err, one.restart(ctx, local.Settings{"postgres": {"check_every: " + every}}))
		}
		return err
	}
	if err := checkEvery("1s"); err != nil {
		return err
	}
	r.measure(ctx, "checking", r.bulk, r.clusters())
	r.measure(ctx, "still checking", r.bulk, r.clusters())
	if err := checkEvery("0s"); err != nil {
		return err
	}
	r.measure(ctx, "not checking", r.bulk, r.clusters())
	return nil
}

func (r *dayRun) measureRepeats(ctx context.Context) error {
	clusters := r.clusters()
	if r.day.repeats == 1 || len(clusters) == 0 {
		return nil
	}
	for _, one := range clusters {
		one.table.day.Repeat(r.day.repeats)
		if one.Name != otherProgram && r.day.repeatsSettings != nil {
			if err := one.restart(ctx, r.day.repeatsSettings); err != nil {
				return err
			}
		}
	}
	r.measure(ctx, strings.TrimSpace(fmt.Sprintf("each %d times %s", r.day.repeats, &r.day.repeatsSettings)), r.bulk, clusters)
	return nil
}

func (r *dayRun) check(ctx context.Context) {
	for _, one := range r.contenders {
		if one.check == nil {
			continue
		}
		if err := one.check(ctx); err != nil {
			r.found.Note(fmt.Errorf("checking %s: %w", one.Name, err))
		}
	}
	for _, t := range r.tables {
		r.found.Note(t.check(ctx, r.holding))
	}
}
