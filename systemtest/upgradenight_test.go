package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// Under load, each node is upgraded, and one goes back, while PostgreSQL is partway through the replacement of a large,
// watched list. So one release finishes what the other has begun, and the webhook must get exactly the difference.
func TestUpgradeDuringAReplacement(t *testing.T) {
	old := lastRelease.program(t)
	harness.ParallelLongest(t)
	s := &site{t: t, database: postgres.NewDatabase(t), crm: follow.StartCRM(t)}
	s.Cluster = startReleased(t, old, harness.Settings{Shards: 3, PostgresURL: s.database, More: follow.Allowed + s.crm.Section})
	follow.Watch(t, s.Nodes[0], "vip")
	load := workload.Start(t, harness.Bases(s.Nodes), workload.Background(t))

	const size = 36_000
	first := 10_000_000 // beyond the users of the load
	replace := func() follow.Set {
		first += size / 2
		file, members := listOf(t, first, first+size-1)
		s.run("import", "--replace", "--segment", "vip", "--expires-in", "never", "--full-speed", file).Want(t, 0, "replaced")
		return members
	}
	s.awaitList(replace())
	rounds := []struct {
		node, steps int // the steps of the replacement that are done
		program     string
	}{
		{0, 1, harness.Program},
		{0, 2, old},
		{0, 2, harness.Program},
		{0, 1, old},
		{0, 1, harness.Program},
		{1, 2, harness.Program},
		{2, 1, harness.Program},
	}
	for _, round := range rounds {
		// Each shard gets one transaction of the next step through.
		postgres.Execute(t, s.database, `DROP SEQUENCE IF EXISTS tries0, tries1, tries2; CREATE SEQUENCE tries0; CREATE SEQUENCE tries1; CREATE SEQUENCE tries2`)
		s.stall(fmt.Sprintf(`OLD.aside #>> '{jobs,0,steps}' = '%d' AND nextval('tries' || OLD.shard) > 1`, round.steps))
		members := replace()
		harness.Eventually(t, time.Minute, "all shards at the step", func() error {
			return postgres.TryExecute(s.database, `SELECT 1 / (count(*) = 3)::integer FROM pg_sequences WHERE sequencename LIKE 'tries_' AND last_value > 1`)
		})
		for _, i := range []int{first - 1, first, first + size - 1} { // who leaves, stays and comes
			s.await(http.MethodDelete, fmt.Sprint("/users/u", i), "", http.StatusOK, "")
			delete(members, fmt.Sprint("u", i))
		}
		n := s.Nodes[round.node]
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n.Program = round.program
		s.Start(n)
		s.WaitReady(n)
		harness.Eventually(t, time.Minute, "the node leading a shard again", func() error {
			view, err := harness.GetCluster(t.Context(), n.Base)
			if err == nil && !slices.ContainsFunc(view.Shards, func(shard harness.ShardView) bool { return shard.Leader == n.ID }) {
				err = errors.New("it leads none")
			}
			return err
		})
		s.stall("false")
		s.awaitList(members)
	}
	s.awaitList(replace())
	// Only the user who comes and is erased in a round can enter twice.
	if got, most := s.crm.Entries(), size+(len(rounds)+1)*size/2+len(rounds); got > most {
		t.Errorf("users have entered %d times, want at most %d", got, most)
	}

	s.run("empty", "vip").Want(t, 0, "emptied")
	s.crm.Await(0)
	workload.Verify(t, s.Nodes, load.Finish().Model, 60, s.database)
}
