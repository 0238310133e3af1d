package systemtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/record"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

const (
	hourSeconds   = 3600
	viewsLifetime = 14 * 24 * hourSeconds
)

// setStep returns when all nodes have the step, for all expiries.
func (s *site) setStep(seconds int64) {
	s.t.Helper()
	harness.WaitSaying(s.t, "set", "set", "write.expiry_step", fmt.Sprint(seconds, "s"), "--url", s.FirstRunning().Base)
	s.run("set", "write.expiry_step_applies_to", "all").Want(s.t, 0, "set")
}

// roundedEnd returns when a membership ends that is written with an expiry two weeks ahead, under a step.
func roundedEnd(id string, expiry, stepSeconds int64) int64 {
	bounds := record.Bounds{Latest: math.MaxInt64, Step: record.Step{Seconds: stepSeconds, BucketSeconds: 60}}
	rounded, _ := bounds.Round([]byte(id), expiry)
	return fsm.RoundedExpiry(rounded, 60)
}

// A tagger writes the page views of its own users, each until it is acknowledged, and keeps a plain map of the result.
type tagger struct {
	name            string
	rounding, exact *client.Client
	random          *rand.Rand
	want            workload.Model

	now   int64 // of its page views, which pass faster than the clock
	order int64
}

// write sends one request. Removals have an order while nodes may fail, or a lost addition could undo them.
func (g *tagger) write(ctx context.Context, stepSeconds int64, isCalm bool) error {
	isExact, isOrdered := g.random.IntN(10) == 0, g.random.IntN(2) == 0
	changes := make([]client.Change, cmp.Or(g.random.IntN(3)*20, 1))
	for i := range changes {
		g.now, g.order = g.now+g.random.Int64N(20), g.order+1
		c := client.Change{Membership: client.Membership{ID: fmt.Sprint(g.name, g.random.IntN(20)), Segment: "news"}}
		if isOrdered {
			c.Segment, c.Order = "vip", client.Sequence(g.order)
		}
		key, expiry := workload.Membership{ID: c.ID, Segment: c.Segment}, g.now+viewsLifetime
		switch c.Remove = (isOrdered || isCalm) && g.random.IntN(8) == 0; {
		case c.Remove:
			delete(g.want, key)
		case isExact:
			c.Expiry, g.want[key] = client.UnixSeconds(expiry), max(g.want[key], expiry)
		default:
			c.Expiry, g.want[key] = client.UnixSeconds(expiry), max(g.want[key], roundedEnd(c.ID, expiry, stepSeconds))
		}
		changes[i] = c
	}
	via := g.rounding
	if isExact {
		via = g.exact
	}
	if len(changes) == 1 {
		_, err := via.Write(ctx, changes[0])
		return err
	}
	_, err := via.WriteAll(ctx, slices.Values(changes))
	return err
}

// Explicit expiries are rounded to changing steps, among exact writes, ordered writes and removals, while leaders are
// killed. Memory, PostgreSQL and the receiver of a webhook end equal to a plain map.
func TestPageViewsEqualAPlainMap(t *testing.T) {
	harness.ParallelLight(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	s := &site{t: t, database: postgres.NewDatabase(t), crm: follow.StartCRM(t)}
	s.Cluster = harness.StartCluster(t, harness.Settings{Shards: 2, PostgresURL: s.database, More: follow.Allowed + s.crm.Section})
	follow.Watch(t, s.Nodes[0], "vip")
	dial := func(exact bool) *client.Client {
		c, err := client.New(client.Options{RetriesMax: 100, ExactExpiries: exact}, harness.Bases(s.Nodes)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	var taggers []*tagger
	for i := range uint64(4) {
		taggers = append(taggers, &tagger{
			name: fmt.Sprint("t", i, "-"), rounding: dial(false), exact: dial(true),
			random: rand.New(rand.NewPCG(seed, i)), want: workload.Model{}, now: time.Now().Unix(),
		})
	}
	// tag has each tagger send so many requests, and more for as long as something else takes.
	tag := func(stepSeconds int64, meanwhile func()) {
		s.setStep(stepSeconds)
		var tagging sync.WaitGroup
		defer tagging.Wait()
		busy, done := context.WithCancel(t.Context())
		defer done()
		for _, g := range taggers {
			tagging.Go(func() {
				for i := 0; i < 100 || busy.Err() == nil; i++ {
					if err := g.write(t.Context(), stepSeconds, meanwhile == nil); err != nil {
						t.Error(err)
						return
					}
					time.Sleep(5 * time.Millisecond)
				}
			})
		}
		if meanwhile != nil {
			meanwhile()
		}
	}
	tag(hourSeconds, nil)
	for shard, stepSeconds := range []int64{24 * hourSeconds, 600} {
		tag(stepSeconds, func() {
			time.Sleep(300 * time.Millisecond)
			leader := s.LeaderOf(shard)
			s.Kill(leader)
			s.Start(leader)
			s.WaitReady(s.Nodes...)
		})
	}

	want, vips := workload.Model{}, follow.Set{}
	for _, g := range taggers {
		maps.Copy(want, g.want)
	}
	for m := range want {
		if m.Segment == "vip" {
			vips[m.ID] = 1
		}
	}
	workload.Verify(t, s.Nodes, want, 60, s.database)
	s.awaitList(vips)
	s.run("verify", "--dsn", s.database).Want(t, 0, "2 equal")
}

func TestOnlyImportsStayExactUnderAStepForAll(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.StartCluster(t, harness.Settings{PostgresURL: s.database, More: follow.Allowed})
	s.run("set", "write.expiry_step", "500d").Want(t, 1, "write.lifetime_max")
	expiry, want := time.Now().Unix()/60*60+viewsLifetime+7, workload.Model{}
	post := func(id string) {
		s.await(http.MethodPost, "/users", fmt.Sprintf(`{"ID":%q,"segment":"views","expiredSegment":%d}`, id, expiry), 0, `"status":"`)
	}
	post("before")
	want[workload.Membership{ID: "before", Segment: "views"}] = expiry

	s.Settings.More += "write: {expiry_step: 1h, expiry_step_applies_to: all}\n"
	s.WriteFile(s.Nodes)
	harness.WaitSaying(t, `"write.expiry_step_applies_to":"all"`, "set", "--json", "--url", s.Nodes[0].Base)
	post("after")
	want[workload.Membership{ID: "after", Segment: "views"}] = roundedEnd("after", expiry, hourSeconds)
	for _, flag := range []string{"--full-speed", "--replace"} {
		s.run("import", flag, harness.WriteInput(t, "list.csv", fmt.Sprintf("id,segment,expiry\nu1,%s,%d\n", flag[2:], expiry))).Want(t, 0, "")
		want[workload.Membership{ID: "u1", Segment: flag[2:]}] = expiry
	}
	workload.Verify(t, s.Nodes, want, 60, s.database)
	if s.shows(finding.RestartNeeded) {
		t.Error("the step asks for a restart")
	}
}

// Release 0.6.0 has the step only in cluster.yml.
func TestTheStepOutlastsARestoreOfAnOlderBackup(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{More: "write: {expiry_step: 1h}\n"})
	harness.Unpack(t, fixturePath("0.6.0"), c.Dir, killedState)
	file := filepath.Join(c.Dir, killedState, backupFile)
	c.Offline(c.Nodes[0], "restore", file).Want(t, 0, "done")
	c.StartAll()
	harness.WaitSaying(t, `"write.expiry_step":"1h"`, "set", "--json", "--url", c.Nodes[0].Base)
}

func TestACopyThatIsBehindWithSmallRenewalsNamesTheStep(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: s.database + "&lock_timeout=0&statement_timeout=0"})
	s.put("views", "14d", "u0")
	s.awaitCopied()
	locker, err := pgx.Connect(t.Context(), s.database)
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close(t.Context())
	if _, err := locker.Exec(t.Context(), `BEGIN; LOCK users`); err != nil {
		t.Fatal(err)
	}
	const advice = "write.expiry_step_applies_to"
	harness.Eventually(t, time.Minute+harness.FindingWithin, "the advice in postgres-behind", func() error {
		s.put("views", "14d", "u1", "u2", "u3")
		found, err := harness.FindingsOf(s.Nodes[0])
		if slices.ContainsFunc(found, func(f finding.Finding) bool {
			return f.Code == finding.PostgresBehind && strings.Contains(f.Message, advice)
		}) {
			return nil
		}
		return cmp.Or(err, fmt.Errorf("%v", found))
	})
	s.run("status").Want(t, 0, "postgres: 100% of the rows written")

	s.setStep(hourSeconds)
	harness.Eventually(t, harness.FindingWithin, "the end of the advice", func() error {
		if status := s.run("status").Stdout; strings.Contains(status, advice) {
			return errors.New(status)
		}
		return nil
	})
}

func TestTheCheckSaysHowManyRowsHaveExpired(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.StartCluster(t, harness.Settings{PostgresURL: s.database, Postgres: checkingAlways})
	s.put("views", "14d", "u0")
	s.await(http.MethodPost, "/users", `{"ID":"u1","segments":["a","b","views"],"expiredSegment":1700000000}`, http.StatusOK, `"expired":3`)
	harness.WaitSaying(t, "75% of 4 rows had expired; postgres.retention", "status", "--url", s.Nodes[0].Base)
	s.await(http.MethodGet, "/metrics", "", http.StatusOK, "\nheadcount_copy_expired_rows 3\n")
}
