package systemtest

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
)

// The table of a release is converted under load. All nodes are killed in each of the two long steps, and between
// these the release copies again.
func TestUpgradeConvertsTheTable(t *testing.T) {
	old := releasedProgram(t, thirdRelease)
	parallelHeavy(t)
	database := newDatabase(t)
	c := startReleased(t, old, settings{postgresURL: database})
	before := model{}
	writeMany(t, c.nodes[0], "many", 20_000, before)
	verifySettled(t, c.nodes, true)
	execute(t, database, `
		insert into users select 'past-' || i, 'past', now() - interval '200 days' from generate_series(1, 30000) i;
		create function hold() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock_shared(1); return new; end';
		create trigger hold before update on users for each row when (old.id = 'many-15000') execute function hold()`)
	options := lightLoad(t)
	options.steady = true
	load := startLoad(t, bases(c.nodes), options)
	restart := func(program string, nodes ...*node) {
		t.Helper()
		c.kill(c.running()...)
		for _, n := range nodes {
			n.program = program
			c.start(n)
		}
		c.waitReady(nodes...)
	}
	awaitStep := func(step string) {
		t.Helper()
		c.awaitFindings(findingWithin, step, func(list []finding.Finding) bool {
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
	restart(headcountPath, c.nodes[:2]...) // with the third, there would be no way back
	awaitStep("setting expires_by")
	restart(old, c.nodes...)
	hold(`begin isolation level repeatable read; select pg_advisory_unlock(1)`) // the index waits for this snapshot
	load.reach(load.acked.Load() + 1000)
	restart(headcountPath, c.nodes...)
	awaitStep("building the index")
	restart(headcountPath, c.nodes...)
	hold(`commit`)
	eventually(t, time.Minute, "the old index being dropped", func() error {
		_, err := holder.Exec(t.Context(), `do $$ begin assert to_regclass('users_segment_day') is null; end $$`)
		return err
	})
	c.awaitNoFinding(finding.LayoutOld)

	want := load.finish().model
	maps.Copy(want, before)
	execute(t, database, `delete from users where segment = 'past'`)
	verify(t, c.nodes, want, 60, database)
	runTool(t, "verify", "--url", c.nodes[0].base, "--dsn", database).want(t, 0, "equal")
	runTool(t, "resync", "--url", c.nodes[0].base).want(t, 0, "equal to PostgreSQL") // it lists the members by the new index
	verify(t, c.nodes, want, 60, database)
}
