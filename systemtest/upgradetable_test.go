package systemtest

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// The table of 0.3.0 is converted under load. All nodes are killed in each of the two long steps.
func TestUpgradeConvertsTheTable(t *testing.T) {
	harness.ParallelHeavy(t)
	f := unpackFixture(t, "0.3.0", stoppedState)
	c, database := f.Cluster, f.database
	postgres.Execute(t, database, `
		insert into users select 'past-' || i, 'own', now() - interval '200 days' from generate_series(1, 30000) i;
		insert into users values ('held', 'own', now() + interval '1 hour');
		create function hold() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock_shared(1); return new; end';
		create trigger hold before update on users for each row when (old.id = 'held') execute function hold()`)
	restart := func() {
		t.Helper()
		c.Kill(c.Running()...)
		c.StartAll()
		c.WaitReady(c.Nodes...)
	}
	awaitStep := func(step string) {
		t.Helper()
		c.AwaitFindings(harness.FindingWithin, step, func(list []finding.Finding) bool {
			return slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.LayoutOld && strings.Contains(f.Message, step) })
		})
	}
	holder, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close(t.Context())
	hold := func(sql string) {
		t.Helper()
		if _, err := holder.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}

	hold(`select pg_advisory_lock(1)`)
	restart()
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Background(t))
	awaitStep("setting expires_by")
	restart()
	hold(`begin isolation level repeatable read; select pg_advisory_unlock(1)`) // the index waits for this snapshot
	load.Reach(load.Acknowledged() + 1000)
	awaitStep("building the index")
	restart()
	hold(`commit`)
	harness.Eventually(t, time.Minute, "the old index being dropped", func() error {
		_, err := holder.Exec(t.Context(), `do $$ begin assert to_regclass('users_segment_day') is null; end $$`)
		return err
	})
	c.AwaitNoFinding(finding.LayoutOld)

	want := load.Finish().Model
	maps.Copy(want, f.model())
	postgres.Execute(t, database, `delete from users where segment = 'own'`)
	workload.Verify(t, c.Nodes, want, 60, database)
	harness.Command(t, "verify", "--url", c.Nodes[0].Base, "--dsn", database).Want(t, 0, "equal")
	harness.Command(t, "resync", "--url", c.Nodes[0].Base).Want(t, 0, "equal to PostgreSQL") // it lists the members by the new index
	workload.Verify(t, c.Nodes, want, 60, database)
}
