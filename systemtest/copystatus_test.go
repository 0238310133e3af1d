package systemtest

import (
	"fmt"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// PostgreSQL is slowed to 200 rows a second, and gets a backlog of a minute.
func TestStatusFollowsTheCopy(t *testing.T) {
	harness.ParallelLight(t)
	database, want := postgres.NewDatabase(t), workload.Model{}
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1, PostgresURL: database, Postgres: map[string]string{"flush_rows_max": "200", "connections": "1"}})
	n := c.Nodes[0]
	c.Start(n)
	wantStatus := func(words string) {
		t.Helper()
		harness.WaitSaying(t, words, "status", "--url", n.Base)
	}
	workload.WriteMany(t, n, "first", 1, want)
	workload.VerifySettled(t, c.Nodes, true)
	wantStatus("the copy keeps up")

	postgres.Execute(t, database, `create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.005); return new; end';
		create trigger slow before insert on users for each row execute function slow()`)
	for i := range 60 {
		workload.WriteMany(t, n, fmt.Sprint("late", i), 200, want)
	}
	harness.Command(t, "split", "2", "--url", n.Base).Want(t, 0, "2 shards")
	workload.WriteMany(t, n, "after", 20, want)
	wantStatus("shard 1 waits: shard 0 must first copy")
	wantStatus("the copy will have caught up in about")

	postgres.Execute(t, database, `drop trigger slow on users`)
	workload.Verify(t, c.Nodes, want, 60, database)
	wantStatus("the copy keeps up")
}
