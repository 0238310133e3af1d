package systemtest

import (
	"fmt"
	"testing"
)

// PostgreSQL is slowed to 200 rows a second, and gets a backlog of a minute.
func TestStatusFollowsTheCopy(t *testing.T) {
	parallelLight(t)
	database, want := newDatabase(t), model{}
	c := newCluster(t, 1, settings{shards: 1, postgresURL: database, postgres: map[string]string{"flush_rows_max": "200", "connections": "1"}})
	n := c.nodes[0]
	c.start(n)
	wantStatus := func(words string) {
		t.Helper()
		waitSaying(t, words, "status", "--url", n.base)
	}
	writeMany(t, n, "first", 1, want)
	verifySettled(t, c.nodes, true)
	wantStatus("the copy keeps up")

	execute(t, database, `create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.005); return new; end';
		create trigger slow before insert on users for each row execute function slow()`)
	for i := range 60 {
		writeMany(t, n, fmt.Sprint("late", i), 200, want)
	}
	runTool(t, "split", "2", "--url", n.base).want(t, 0, "2 shards")
	writeMany(t, n, "after", 20, want)
	wantStatus("shard 1 waits: shard 0 must first copy")
	wantStatus("the copy will have caught up in about")

	execute(t, database, `drop trigger slow on users`)
	verify(t, c.nodes, want, 60, database)
	wantStatus("the copy keeps up")
}
