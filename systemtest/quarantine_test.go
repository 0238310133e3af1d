package systemtest

import (
	"net/http"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestAnImportFailsForItsOwnRefusedRows(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	load := func(segment string, users int, flags ...string) harness.Result {
		return importList(t, s.Nodes[0].Base, segment, "u", users, append(flags, "--wait-for-copy")...)
	}
	load("buyers", 5).Want(t, 0, "has all imported records")
	postgres.Execute(t, s.database, `CREATE TABLE titles (title text PRIMARY KEY); INSERT INTO titles VALUES ('buyers'), ('unrelated');
		ALTER TABLE users ADD FOREIGN KEY (segment) REFERENCES titles, ADD CHECK (id <> 'u5')`)
	load("unsub", 3, "--replace").Want(t, 1, "PostgreSQL has refused writes")
	s.wantDiffering("buyers AND NOT unsub", "u3", "u4")

	load("buyers", 6).Want(t, 1, "PostgreSQL has refused writes")
	s.await(http.MethodGet, "/segments/buyers/users?limit=1", "", http.StatusServiceUnavailable, `"code":"list-incomplete"`)

	t.Log("older rows of the segment do not matter, nor do new ones of another")
	postgres.Execute(t, s.database, `UPDATE quarantine SET at = now() + interval '1 hour' WHERE segment = 'unsub'`)
	load("buyers", 5).Want(t, 0, "has all imported records")

	t.Log("unless they are too many to tell")
	postgres.Execute(t, s.database, `INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index, at)
		SELECT 'delete', n::text::bytea, 'other', '', '', '', 0, 0, now() + interval '1 hour' FROM generate_series(0, 10000) AS n`)
	load("buyers", 5).Want(t, 1, "PostgreSQL has refused writes")
	s.await(http.MethodGet, "/segments/buyers/users?limit=1", "", http.StatusServiceUnavailable, `"code":"list-incomplete"`)

	t.Log("every list fails if they are too many to search")
	s.put("unrelated", "30d", "bob")
	postgres.Execute(t, s.database, `INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index)
		SELECT 'delete', n::text::bytea, 'other', '', '', '', 0, 0 FROM generate_series(0, 240000) AS n`)
	s.await(http.MethodGet, "/segments/unrelated/users?limit=1", "", http.StatusServiceUnavailable, `"code":"list-incomplete"`)
}

func TestARefusedErasureIsNeitherCopiedNorUndone(t *testing.T) {
	harness.ParallelLight(t)
	s := startSyncedSite(t, postgres.NewDatabase(t))
	postgres.Execute(t, s.database, `CREATE TABLE sent (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users);
		INSERT INTO sent VALUES ('ann', 'buyers')`)
	s.run("rm", "ann", "--suppress", "none").Want(t, 0, "erased")
	s.awaitCopy()
	s.run("copied").Want(t, 0, "quarantined")
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 0, "2 now")
	s.run("members", "buyers").Want(t, 0, "bob\ncy\n")
	s.run("export", "--dsn", s.database).Want(t, 0, "left out")
	s.run("export", "--dsn", s.database, "--all").Want(t, 1, "has refused writes")
}
