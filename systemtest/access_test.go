package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

const accessPath = "/users/lookup/all"

// personalData asks a node with the Go client, and clears the times that a test cannot know.
func personalData(t *testing.T, n *harness.Node, id string) client.PersonalData {
	t.Helper()
	c, err := client.New(client.Options{RetriesMax: 10}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	data, err := c.PersonalData(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	clearTime := func(at *client.UnixSeconds) {
		if *at == 0 {
			t.Errorf("a time is missing in %+v", data)
		}
		*at = 0
	}
	clearTime(&data.Time)
	for i := range data.Postgres.Rows {
		clearTime(&data.Postgres.Rows[i].UpdatedAt)
	}
	for i := range data.Postgres.Quarantine {
		clearTime(&data.Postgres.Quarantine[i].Time)
	}
	for i := range data.Postgres.Events {
		clearTime(&data.Postgres.Events[i].Time)
	}
	return data
}

// putExpired leaves rows that expired on 1 January 2025.
func (s *site) putExpired(id string, segments ...string) {
	for _, segment := range segments {
		s.await(http.MethodPost, "/users", fmt.Sprintf(`{"ID":%q,"segment":%q,"expiredSegment":%d}`, id, segment, longAgo), 0, `"expired"`)
	}
}

const longAgo = 1735689600

func TestAnAccessRequestShowsAllThatIsHeld(t *testing.T) {
	harness.ParallelLight(t)
	const ann = `ann/ "é"@example.com`
	s := startSite(t, harness.Settings{Shards: 2})
	wantHeld := func(id, want string) {
		t.Helper()
		var wanted client.PersonalData
		if err := json.Unmarshal([]byte(want), &wanted); err != nil {
			t.Fatal(err)
		}
		wanted.ID = id
		if got := personalData(t, s.Nodes[0], id); !reflect.DeepEqual(got, wanted) {
			t.Errorf("%s: got %s\nwant %s", id, jsonOf(got), jsonOf(wanted))
		}
	}
	const nothing = `{"segments":[],"postgres":{"rows":[],"quarantine":[],"events":[],"timers":[],"drafts":[],"suppressions":[]}}`
	wantHeld(ann, nothing)

	s.putExpired(ann, "cars", "golf", "news")
	s.run("get", ann).Want(t, 0, "is in no segment now; --all")
	wantText(t, s.run("get", "--all", ann).Stdout, `Memberships: none\n\nRows in PostgreSQL: 3\n.*\ngolf +2025-01-01T00:00:00Z +expired .*Events in the feed: none`)

	postgres.Execute(t, s.database, `ALTER TABLE users ADD CONSTRAINT allowed CHECK (segment <> 'refused')`)
	s.put("vip", "never", ann, "bob")
	s.run("rm", ann, "vip").Want(t, 0, "deleted")
	s.put("vip", "never", ann)
	s.put("refused", "never", ann, "bob")
	const rest = `
		"rows":[{"segment":"cars","expiredSegment":1735689600,"expired":true},{"segment":"golf","expiredSegment":1735689600,"expired":true},
			{"segment":"news","expiredSegment":1735689600,"expired":true},{"segment":"vip","expiredSegment":253402300799}],
		"quarantine":[{"op":"put","segment":"refused","expiredSegment":253402300799,"sqlstate":"23514"}],
		"events":[{"segment":"vip","change":"entered"},{"segment":"vip","change":"left","reason":"removed"},{"segment":"vip","change":"entered"}],
		"timers":[{"segment":"vip","due":253402300799}],"drafts":[],"suppressions":[]`
	const member = `{"segments":[{"title":"refused","expiredSegment":253402300799},{"title":"vip","expiredSegment":253402300799}],"postgres":{` + rest + `}}`
	wantHeld(ann, member)
	s.run("split", "3").Want(t, 0, "3 shards")
	wantHeld(ann, member)

	// The ID stays in the feed until it is purged, and a note of the lifted suppression for good.
	s.run("rm", "bob", "--suppress", "never").Want(t, 0, "erased")
	const erased = `"segments":[],"postgres":{"rows":[],"quarantine":[],"timers":[],"drafts":[],
		"events":[{"segment":"vip","change":"entered"},{"segment":"vip","change":"left","reason":"removed"},{"segment":"vip","change":"erased"}],`
	wantHeld("bob", `{"suppressedUntil":253402300799,`+erased+`"suppressions":[{"until":253402300799}]}}`)
	s.run("unsuppress", "bob").Want(t, 0, "unsuppressed")
	wantHeld("bob", `{`+erased+`"suppressions":[{"lifted":true}]}}`)

	s.run("get", "--all", ann, "vip").Want(t, 2, "leave out the segment")
	s.run("get", "--all", "--local", ann).Want(t, 2, "not both")
	log := harness.ReadText(t, s.Nodes[0].Log)
	wantText(t, log, `action=access-request [^\n]*route="POST /users/lookup/all" status=200`)
	if strings.Contains(log, "example.com") {
		t.Errorf("the log has the ID:\n%s", log)
	}
}

func TestAnAccessRequestShowsAnUnfinishedImport(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	upload, title := s.beginDraft("news", "Accept: */*")
	s.await(http.MethodPost, "/users?upload="+upload, "["+strings.Join(formatEach(`{"ID":"u%d","segment":"news","expiresIn":"never"}`, 20_000), ",")+"]", http.StatusOK, "")
	got := personalData(t, s.Nodes[0], "u19999")
	if want := []client.StoredDraft{{Segment: title, Expiry: client.Never}}; !reflect.DeepEqual(got.Postgres.Drafts, want) || len(got.Segments) != 1 {
		t.Errorf("got %s, want the drafts %v", jsonOf(got), want)
	}
}

// addEvents stores events for a user as the feed would, to save the time of writing them.
func addEvents(t *testing.T, database, id string, events int) {
	postgres.Execute(t, database, fmt.Sprintf(`
WITH feed AS (UPDATE headcount_feed SET head = head + %[2]d RETURNING *)
INSERT INTO headcount_changes SELECT head - %[2]d + n, head_stamp, now, now, '%[1]s', 'vip', CASE n %% 2 WHEN 1 THEN 'entered' ELSE 'removed' END
FROM feed, generate_series(1, %[2]d) AS n, date_part('epoch', now()) AS now`, id, events))
}

func TestALargeAnswerToAnAccessRequestIsWholeOrBreaks(t *testing.T) {
	harness.ParallelLight(t)
	const events = 300_000 // more than the sockets take
	s := startSite(t, harness.Settings{})
	addEvents(t, s.database, "ann", events)
	var got client.PersonalData
	if err := json.Unmarshal([]byte(s.run("get", "--all", "--json", "ann").Stdout), &got); err != nil || len(got.Postgres.Events) != events {
		t.Fatalf("%v, or events are missing", err)
	}
	for i, e := range got.Postgres.Events {
		if (e.Change == "entered") != (i%2 == 0) {
			t.Fatalf("event %d is out of order: %+v", i, e)
		}
	}

	s.run("get", "--all", "ann").Want(t, 1, "stream it with headcount get --all --json")

	breaking := s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		node.ServeHTTP(&firstWrite{ResponseWriter: w, before: func() {
			postgres.Execute(t, s.database, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'FETCH%person%'`)
		}}, r)
	})
	broken := harness.Command(t, "get", "--all", "--json", "ann", "--url", breaking)
	if broken.Status != 1 || !strings.Contains(broken.Stderr, "incomplete") || json.Valid([]byte(broken.Stdout)) {
		t.Errorf("with --json: status %d, %s", broken.Status, broken.Stderr)
	}
	if broken = harness.Command(t, "get", "--all", "ann", "--url", breaking); broken.Status != 1 || broken.Stdout != "" || !strings.Contains(broken.Stderr, "incomplete") {
		t.Errorf("status %d, %d bytes, %s", broken.Status, len(broken.Stdout), broken.Stderr)
	}
}

// firstWrite does something before the first byte of a reply's body.
type firstWrite struct {
	http.ResponseWriter
	before func()
}

func (w *firstWrite) Write(p []byte) (int, error) {
	if w.before != nil {
		w.before()
		w.before = nil
	}
	return w.ResponseWriter.Write(p)
}

func (s *site) awaitAccess(status int, words string) {
	s.t.Helper()
	s.await(http.MethodPost, accessPath, `{"ID":"ann"}`, status, words)
}

// wantNoAccess asks once, so that it also sees an answer in part that a later refusal would hide.
func (s *site) wantNoAccess(words string) {
	s.t.Helper()
	got, err := harness.SendWithin(s.t.Context(), harness.CheckWithin, harness.Request{Method: http.MethodPost, URL: s.FirstRunning().Base + accessPath, Body: []byte(`{"ID":"ann"}`)})
	if err != nil || got.Status != http.StatusServiceUnavailable || !strings.Contains(string(got.Body), words) {
		s.t.Errorf("got %v, %v; want 503 and %q", got, err, words)
	}
}

func TestAnAccessRequestFailsRatherThanAnswerInPart(t *testing.T) {
	t.Parallel()
	for name, try := range map[string]func(*testing.T){
		"down": func(t *testing.T) {
			database := postgres.StartOwn(t)
			s := startSite(t, harness.Settings{PostgresURL: database.URL()})
			s.awaitAccess(http.StatusOK, `"rows":[]`)
			database.Stop()
			s.wantNoAccess("PostgreSQL")
		},
		"behind": func(t *testing.T) {
			s := startSite(t, harness.Settings{})
			s.stall("true")
			s.putExpired("ann", "news")
			s.wantNoAccess("lacks writes")
			s.stall("false")
			s.awaitAccess(http.StatusOK, `"segment":"news"`)
		},
		"replacing a large segment": func(t *testing.T) {
			s := startSite(t, harness.Settings{Shards: 1})
			s.run("import", "--segment", "news", "--expires-in", "never", "--wait-for-copy", harness.WriteInput(t, "list.csv", "id\n"+strings.Join(formatEach("u%d", 6000), "\n"))).Want(t, 0, "")
			postgres.Execute(t, s.database, `CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '53100'; END $$;
				CREATE TRIGGER full_disk BEFORE DELETE ON users FOR EACH ROW EXECUTE FUNCTION full_disk()`)
			s.run("empty", "news").Want(t, 0, "emptied")
			s.putExpired("ann", "news")
			s.await(http.MethodGet, "/copy", "", http.StatusOK, "changing")
			s.wantNoAccess("large segment")
		},
		"set back": func(t *testing.T) {
			s := startSite(t, harness.Settings{Postgres: map[string]string{"window_bytes_max": "0"}})
			s.put("vip", "30d", "bob")
			s.awaitCopy()
			dump := postgres.Script(t, s.database)
			s.putExpired("ann", "news")
			s.awaitCopy()
			postgres.Load(t, s.database, dump)
			s.wantNoAccess("PostgreSQL")
			s.put("vip", "30d", "cy")
			s.AwaitFinding(finding.PostgresGap, "")
			s.wantNoAccess("close the gap")
		},
		"taken": func(t *testing.T) {
			owner := startSite(t, harness.Settings{})
			owner.putExpired("ann", "news")
			owner.awaitCopy()
			s := owner.secondCluster()
			s.StartAll()
			s.AwaitFinding(finding.PostgresTaken, "")
			s.wantNoAccess("")
		},
		"restricted": func(t *testing.T) {
			a := newAdministered(t)
			a.start(1, 1)
			s := &site{Cluster: a.Cluster, t: t}
			a.command("watch", "vip").Want(t, 0, "watched")
			s.put("vip", "30d", "bob")
			s.awaitCopied()
			a.execute(`REVOKE ALL ON headcount_drafts FROM nodes`) // it was never used
			s.awaitAccess(http.StatusOK, `"segment":"vip"`)
			a.execute(`ALTER TABLE headcount_changes ENABLE ROW LEVEL SECURITY`)
			s.wantNoAccess("row-level security")
			a.execute(`CREATE POLICY everything ON headcount_changes USING (true)`)
			s.awaitAccess(http.StatusOK, `"segment":"vip"`)
			a.execute(`REVOKE SELECT ON headcount_changes FROM nodes`)
			s.wantNoAccess("permission denied")
		},
		"no leader": func(t *testing.T) {
			s := startSiteOf(t, 2, harness.Settings{})
			s.awaitAccess(http.StatusOK, `"rows":[]`)
			s.Kill(s.Nodes[1])
			s.wantNoAccess("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			try(t)
		})
	}
}

func TestAnAccessRequestWithoutPostgres(t *testing.T) {
	harness.ParallelLight(t)
	n := harness.StartOneNode(t, harness.Settings{More: "http: {member_lists: true}\n"})
	harness.Command(t, "put", "ann", "news", "--expires-in", "never", "--url", n.Base).Want(t, 0, "created")
	wantText(t, harness.Command(t, "get", "--all", "ann", "--url", n.Base).Stdout, `news +never\n\nThe cluster copies nothing to PostgreSQL.\n$`)
	harness.Command(t, "get", "--all", "--json", "ann", "--url", n.Base).Want(t, 0, `"postgres":null}`)
}
