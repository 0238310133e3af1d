package systemtest

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// through returns the URL of a proxy, whose handler may pass requests on to the node.
func (s *site) through(handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) string {
	return serveSite(s.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, forwardTo(s.Nodes[0])) }))
}

func TestAnAudienceIsFollowed(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	syncAt := func(base string, flags ...string) harness.Result {
		return harness.Command(t, append([]string{"saved", "sync", "reachable", "--to", "vip", "--url", base}, flags...)...)
	}
	base := s.Nodes[0].Base
	s.put("buyers", "30d", "ann", "bob", "cy", "di")
	s.put("optout", "never", "bob")
	s.run("saved", "put", "reachable", "buyers AND NOT optout").Want(t, 0, "saved")
	s.run("saved", "sync", "reachable", "--to", "buyers").Want(t, 1, "would be overwritten")
	syncAt(base).Want(t, 0, "0 members before, 3 now")
	s.crm.Await(0, "ann", "cy", "di")
	s.run("saved", "sync", "misspelt", "--to", "other", "--every", "1s").Want(t, 1, "no saved audience")
	s.run("saved", "put", "misspelt", "buyers AND NOT optuot").Want(t, 0, "saved")
	s.run("saved", "sync", "misspelt", "--to", "other", "--every", "1s").Want(t, 1, `excludes the segment "optuot"`)
	s.run("saved", "put", "partly", "buyers OR byers").Want(t, 0, "saved")
	s.run("saved", "sync", "partly", "--to", "other").Want(t, 0, `warning: the segment "byers"`)

	t.Log("a list breaks off")
	syncAt(s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path != "/audience/users" {
			node.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Length", "1000")
		_, _ = io.WriteString(w, `{"ID":"ann"}`+"\n") // the command reports what it gets
	})).Want(t, 1, `nobody was added to "vip"`)

	t.Log("a user is erased after being listed")
	s.run("rm", "ann", "vip").Want(t, 0, "deleted") // a segment that is equal is not listed at all
	erase := sync.OnceFunc(func() { s.run("rm", "cy", "--suppress", "none") })
	syncAt(s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/users" {
			erase()
		}
		node.ServeHTTP(w, r)
	})).Want(t, 0, "1 member before, 2 now")
	s.awaitMembers("ann", "di")

	s.put("optout", "never", "ann", "di")
	syncAt(base, "--max-shrink", "50%").Want(t, 1, "--max-shrink allows a loss of 50%")
	s.awaitMembers("ann", "di")
	dir := t.TempDir()
	harness.StartProcess(t, "sync", dir+"/out", dir+"/err", "saved", "sync", "reachable", "--to", "vip", "--every", "100ms", "--url", base)
	s.crm.Await(0)
	s.put("buyers", "30d", "ed")
	s.crm.Await(0, "ed")

	t.Log("only a first round must not shrink a large segment")
	importList(t, base, "readers", "u", 100).Want(t, 0, "100 created")
	s.run("saved", "sync", "reachable", "--to", "readers", "--every", "1s").Want(t, 1, "from 100 members to 1")
	s.run("saved", "put", "reading", "readers OR buyers").Want(t, 0, "saved")
	harness.StartProcess(t, "follow", dir+"/out2", dir+"/err2", "saved", "sync", "reading", "--to", "copy", "--every", "100ms", "--url", base)
	s.await(http.MethodGet, "/segments/copy/count", "", http.StatusOK, `"usersCount":104}`)
	s.run("empty", "readers").Want(t, 0, "emptied")
	s.await(http.MethodGet, "/segments/copy/count", "", http.StatusOK, `"usersCount":4}`)
}

func TestAnImportKeepsToThePaceOfTheCopy(t *testing.T) {
	harness.ParallelHeavy(t)
	server := postgres.StartOwn(t)
	s := startSite(t, harness.Settings{PostgresURL: server.Database})
	const members, ahead = 400_000, 250_000 + 4*10_000
	file, _ := listOf(t, 1, members)
	var sent, furthest atomic.Int64
	counting := s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/users" {
			furthest.Store(max(furthest.Load(), sent.Add(10_000)-postgres.Number(t, s.database, `SELECT count(*) FROM users`)))
		}
		node.ServeHTTP(w, r)
	})
	postgres.Execute(t, s.database, `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.1); RETURN NULL; END $$;
		CREATE TRIGGER slow AFTER INSERT ON users EXECUTE FUNCTION slow()`)
	harness.Command(t, "import", "--expires-in", "30d", "--segment", "all", "--wait-for-copy", "--url", counting, file).Want(t, 0, "PostgreSQL has all imported records")
	if rows := postgres.Number(t, s.database, `SELECT count(*) FROM users`); rows != members || furthest.Load() > ahead {
		t.Errorf("PostgreSQL has %d rows, and has lacked up to %d", rows, furthest.Load())
	}

	server.Stop()
	s.run("import", "--expires-in", "30d", "--segment", "during-an-outage", file).Want(t, 0, fmt.Sprint(members, " created"))
	s.await(http.MethodGet, "/copy?consistency=linearizable", "", http.StatusOK, `"unavailable"`)
}

// Each transaction of the replacement takes half a second.
func TestOtherSegmentsGoOnDuringAReplacement(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Postgres: map[string]string{"flush_rows_max": "20", "check_every": "1s"}})
	s.put("vip", "30d", "ann", "bob")
	s.awaitClaim()
	s.stall(`OLD.index < 0 AND NEW.updated_at <> OLD.updated_at AND pg_sleep(0.5) IS NULL`)
	file, members := listOf(t, 1, 8000) // two hundred pieces in each shard
	s.run("import", "--expires-in", "30d", "--replace", "--segment", "list", "--full-speed", file).Want(t, 0, "replaced")
	s.await(http.MethodGet, "/copy", "", http.StatusOK, `"changing"`)
	s.put("vip", "30d", "cy")
	s.run("rm", "bob", "--suppress", "none").Want(t, 0, "")
	s.awaitMembers("ann", "cy")
	s.crm.Await(0, "ann", "cy")
	s.await(http.MethodGet, "/segments/list/users", "", http.StatusServiceUnavailable, "being emptied or replaced")
	s.stall("false")
	harness.Eventually(t, time.Minute, "the list", func() error { return members.Compare(t.Context(), s.Nodes[0], "list") })
}
