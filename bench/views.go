package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/internal/record"
	"headcount/internal/testenv/population"
)

const (
	withoutStep      = "headcount-default"
	withWriter       = "headcount-writer"
	postgresLooking  = "postgresql-looking"
	postgresExact    = "postgresql-exact"
	otherWithoutStep = "against-default"
	redisSynced      = "redis+fsync"

	viewsStepSeconds = 3600
	viewsLookups     = 200 // a second
)

var viewsPeers = []string{thisProgram, withoutStep, withWriter, otherProgram, otherWithoutStep, postgresAlone, postgresLooking, postgresExact, redisSynced}

func (c *compareCommand) validateViews() error {
	missing := peers.PostgresMissing()
	if missing == "" && c.has(redisSynced) {
		missing = peers.RedisMissing()
	}
	switch {
	case missing != "":
		return fmt.Errorf("--workload views: install %s", missing)
	case c.day.repeats != 1 || c.day.repeatsSettings != nil || c.day.bulkOnly || c.day.dailyCheck || c.day.expiries != 0:
		return errors.New("--bulk-only, --daily-check, --expiries, --repeats and --repeats-set need --workload day")
	}
	return validatePopulation("wide", c.day.scale)
}

// viewsRun is one run of the workload "views": see the package's comment. It has the stores of "day".
type viewsRun struct {
	*dayRun
	jobs  []drive.Job // one for each row, with a load of single writes
	round int         // see [population.Views.Round]
}

func (c *compareCommand) runViews(ctx context.Context, errs io.Writer) *report.Jobs {
	r := &viewsRun{dayRun: c.newDayRun(errs)}
	defer r.stop()
	if err := r.setUp(ctx); err != nil {
		r.found.Note(err)
		return r.found
	}
	r.found.State("set-up, s", float64(time.Now().Unix()-r.filled))
	r.warmUp(ctx)
	inBulk := fmt.Sprintf("%d writes a request", c.bulk)
	r.measure(ctx, inBulk, c.bulk)
	r.measure(ctx, "single writes", 0)
	r.measureLookups(ctx, "lookups beside "+inBulk, c.bulk)
	r.measureLookups(ctx, "lookups beside single writes", 0)
	r.check(ctx)
	return r.found
}

func (r *viewsRun) setUp(ctx context.Context) error {
	hasCluster := r.has(thisProgram) || r.has(withoutStep) || r.has(withWriter)
	if hasCluster {
		if err := r.addCluster(ctx, thisProgram); err != nil {
			return err
		}
	}
	hasOther := r.day.against != "" && (r.has(otherProgram) || r.has(otherWithoutStep))
	if hasOther {
		if err := r.addCluster(ctx, otherProgram); err != nil {
			return err
		}
	}
	clusters := len(r.contenders)
	if err := r.addPostgres(ctx); err != nil {
		return err
	}
	if err := r.addRedis(ctx); err != nil {
		return err
	}
	if err := r.loadTables(ctx); err != nil {
		return err
	}
	if hasCluster { // now that it has the processes which copy
		r.addClusterJobs(r.contenders[0])
	}
	if hasOther {
		r.addOtherJobs(r.contenders[clusters-1])
	}
	slices.SortFunc(r.jobs, func(a, b drive.Job) int { return slices.Index(viewsPeers, a.Name) - slices.Index(viewsPeers, b.Name) })
	return nil
}

// addJob gives a job sessions of its own, if it is to be measured. A peer cannot round its expiries itself.
func (r *viewsRun) addJob(j drive.Job, day *population.Day, rounded bool) {
	if !r.has(j.Name) {
		return
	}
	views := day.Views()
	bounds := record.Bounds{Now: r.filled, Latest: math.MaxInt64, Step: record.Step{Seconds: viewsStepSeconds, BucketSeconds: 60}}
	var drawing sync.Mutex
	j.Connections, r.round = r.connections, views.Round()
	j.Load = drive.Workload{People: r.people, Segments: 1, Source: func() drive.Membership {
		drawing.Lock()
		m, second := views.Next()
		drawing.Unlock()
		expiry := r.filled + second + defaultLifetime
		if rounded {
			var id [16]byte
			expiry, _ = bounds.Round(population.AppendID(id[:0], m.User), expiry)
		}
		return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: expiry}
	}}
	r.jobs = append(r.jobs, j)
}

func (r *viewsRun) addPostgres(ctx context.Context) error {
	if !r.has(postgresAlone) && !r.has(postgresLooking) && !r.has(postgresExact) {
		return nil
	}
	table, pool, err := r.addPeersTable(ctx)
	if err != nil {
		return err
	}
	pids := []int{table.server.Pid()}
	r.addJob(drive.Job{Name: postgresAlone, Base: thisProgram, Pids: pids, Open: peers.OpenPostgres(pool)}, table.day, true)
	r.addJob(drive.Job{Name: postgresLooking, Base: thisProgram, Pids: pids, Open: peers.OpenPostgresLookingFirst(pool)}, table.day, true)
	r.addJob(drive.Job{Name: postgresExact, Base: withoutStep, Pids: pids, Open: peers.OpenPostgres(pool)}, table.day, false)
	return nil
}

func (r *viewsRun) addRedis(ctx context.Context) error {
	if !r.has(redisSynced) {
		return nil
	}
	// A rewrite of the log would fork and write beside the turns of the others.
	server := peers.Redis{Port: r.nodes.Port + dayRedisPort, Dir: r.nodes.Dir}
	redis, err := server.Start(ctx, peers.AddToSegment, "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0")
	if err != nil {
		return err
	}
	r.stops = append(r.stops, redis.Stop)
	day := r.people.Day()
	j := drive.Job{Name: redisSynced, Base: thisProgram, Pids: redis.Pids, Open: redis.Open}
	r.addJob(j, day, true)
	r.contenders = append(r.contenders, &dayContender{Job: j, check: func(ctx context.Context) error {
		return r.checkRedis(ctx, server, func(segment int) int64 { return day.Added[segment] })
	}})
	return (&store{Service: redis, holding: r.holding}).writeInBulk(ctx, redisSynced, "", r.found, r.people.Memberships, r.at)
}

// warmUp gives every open session its first view, so that the turns have the fraction of repeats that a site has.
func (r *viewsRun) warmUp(ctx context.Context) {
	for _, j := range r.jobs {
		j.Load.Bulk, j.Most = r.bulk, r.round/r.bulk+1
		j.Base = ""
		r.found.Add("warm-up", j, drive.Turn{j}.Run(ctx, catchUpMax, 0)[0])
	}
}

func (r *viewsRun) measure(ctx context.Context, subject string, bulk int) {
	var turns []drive.Turn
	for _, j := range r.jobs {
		if j.Name != withWriter || bulk == 0 { // it takes the place of single writes
			j.Load.Bulk = bulk
			turns = append(turns, drive.Turn{j})
		}
	}
	r.found.Measure(ctx, subject, r.runs, r.duration, turns...)
}

// measureLookups times lookups of single users while the cluster takes all the writes that it can.
func (r *viewsRun) measureLookups(ctx context.Context, subject string, bulk int) {
	if !r.has(thisProgram) {
		return
	}
	writes, cluster := r.jobs[0], r.contenders[0].cluster
	writes.Load.Bulk = bulk
	lookups := cluster.job("lookups", drive.OpenCalls(cluster.addresses, lookUpUser), turnConnections)
	lookups.Rate = viewsLookups
	r.found.Measure(ctx, subject, r.runs, r.duration, drive.Turn{writes, lookups})
}
