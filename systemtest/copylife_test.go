package systemtest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// site is a cluster that watches the segment vip, its database, and a receiver of its webhook.
type site struct {
	*harness.Cluster
	t        *testing.T
	database string
	crm      *follow.CRM
}

func startSite(t *testing.T, s harness.Settings) *site { return startSiteOf(t, 1, s) }

func startSiteOf(t *testing.T, nodes int, s harness.Settings) *site {
	crm := follow.StartCRM(t)
	if s.More = follow.Allowed + crm.Section; s.PostgresURL == "" {
		s.PostgresURL = postgres.NewDatabase(t)
	}
	c := harness.NewCluster(t, nodes, s)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	follow.Watch(t, c.Nodes[0], "vip")
	return &site{c, t, s.PostgresURL, crm}
}

func (s *site) run(args ...string) harness.Result {
	s.t.Helper()
	return harness.Command(s.t, append(args, "--url", s.FirstRunning().Base)...)
}

func (s *site) put(segment, lifetime string, ids ...string) {
	s.t.Helper()
	for _, id := range ids {
		s.await(http.MethodPost, "/users", fmt.Sprintf(`{"ID":%q,"segment":%q,"expiresIn":%q}`, id, segment, lifetime), 0, `"status":"`)
	}
}

// await repeats a request until its reply has some words, and a status unless that is 0.
func (s *site) await(method, path, body string, status int, words string) {
	s.t.Helper()
	harness.Eventually(s.t, harness.CheckWithin, method+" "+path, func() error {
		got, err := harness.SendWithin(s.t.Context(), time.Minute, harness.Request{Method: method, URL: s.FirstRunning().Base + path, Body: []byte(body)})
		if err == nil && (status != 0 && got.Status != status || !strings.Contains(string(got.Body), words)) {
			err = fmt.Errorf("%v, want %d and %q", got, status, words)
		}
		return err
	})
}

func (s *site) awaitMembers(ids ...string) {
	s.t.Helper()
	s.await(http.MethodGet, "/segments/vip/users?consistency=linearizable", "", http.StatusOK, `{"users":[{"ID":"`+strings.Join(ids, `"},{"ID":"`)+`"}],"next":null}`)
}

func (s *site) awaitRefusedList(words string) {
	s.t.Helper()
	s.await(http.MethodGet, "/segments/vip/users", "", http.StatusServiceUnavailable, words)
}

// backUp returns a function that loses the node's data, restores the backup, and resynchronizes.
func (s *site) backUp() (restore func()) {
	file := filepath.Join(s.t.TempDir(), "backup")
	s.run("backup", "--to", file).Want(s.t, 0, "wrote")
	return func() { s.rebuild(s.t.TempDir(), "restore", file) }
}

// rebuild ends the cluster, makes another by a command on a data directory, and resynchronizes that.
func (s *site) rebuild(data string, command ...string) {
	n := s.Nodes[0]
	s.Kill(s.Running()...)
	n.Data = data
	s.Offline(n, command...).Want(s.t, 0, "headcount dismiss webhooks-held")
	s.Start(n)
	s.WaitReady(n)
	s.resync()
	if found, err := harness.FindingsOf(n); err != nil || finding.Has(found, finding.ResyncNeeded) {
		s.t.Errorf("right after a resync, the findings are %v: %v", found, err)
	}
	s.AwaitFinding(finding.WebhooksHeld, "")
}

func (s *site) resync() {
	harness.WaitSaying(s.t, "is equal to PostgreSQL", "resync", "--url", s.Nodes[0].Base)
}

// awaitClaim waits for a check, before which the cluster has claimed the database.
func (s *site) awaitClaim() { s.await(http.MethodGet, "/cluster", "", http.StatusOK, `"equalAt"`) }

var checkingAlways = map[string]string{"check_every": "1s"}

func TestAFounderWithoutAURLLosesNoWrite(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 3, harness.Settings{More: follow.Allowed})
	s, first := &site{Cluster: c, t: t}, c.Nodes[0]
	c.Start(first)
	harness.Eventually(t, time.Minute, "the first founder reading its file", func() error { return harness.WantReply(http.MethodGet, first.Base+"/healthz", "", http.StatusOK, "") })
	c.Settings.PostgresURL = database
	c.Start(c.Nodes[1])
	c.Start(c.Nodes[2])
	c.WaitReady(c.Nodes...)
	s.put("vip", "30d", "u1", "u2", "u3", "u4")
	c.AwaitFinding(finding.PostgresUnset, first.ID)
	c.Restart(first)
	s.awaitMembers("u1", "u2", "u3", "u4")
	c.AwaitNoFinding(finding.PostgresUnset)
}

func TestACopyThatBeginsLateIsAGap(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{More: follow.Allowed})
	s := &site{Cluster: c, t: t, database: postgres.NewDatabase(t)}
	c.StartAll()
	s.put("vip", "never", "early")
	c.Settings.PostgresURL = s.database
	c.Restart(c.Nodes[0])
	c.AwaitFinding(finding.PostgresGap, "")
	s.awaitRefusedList("close the gap")
	s.run("verify", "--close-gaps", "--dsn", s.database).Want(t, 1, "the gaps stay open")
	s.put("vip", "never", "early")
	s.run("verify", "--close-gaps", "--dsn", s.database).Want(t, 0, "closed 1 gap\nwarning: suppressions cannot be compared")
	s.awaitMembers("early")
}

// The restore pauses when nothing is left, and before and after the rows of each table, and must meet no error.
func TestADumpIsLoadedWhileTheNodesRun(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Postgres: checkingAlways})
	s.put("vip", "30d", "erased", "stays")
	s.crm.Await(0, "erased", "stays")
	s.awaitClaim()
	dump := postgres.Script(t, s.database)
	s.put("vip", "30d", "later")
	s.awaitMembers("erased", "later", "stays")

	postgres.LoadSlowly(t, s.database, dump, func(pause int) {
		if pause == 0 {
			s.run("rm", "erased", "--suppress", "none").Want(t, 0, "")
			s.AwaitFinding(finding.PostgresReplaced, "n1")
		}
		s.put("other", "30d", fmt.Sprint("u", pause))
		for _, path := range []string{"/segments/vip/users", "/changes"} {
			if err := harness.WantReply(http.MethodGet, s.Nodes[0].Base+path, "", http.StatusServiceUnavailable, ""); err != nil {
				t.Errorf("in pause %d: %v", pause, err)
			}
		}
	})
	s.awaitMembers("later", "stays")
	s.crm.Await(0, "later", "stays")
	s.AwaitNoFinding(finding.PostgresReplaced)
	s.run("verify", "--dsn", s.database).Want(t, 0, "2 equal")
}

func TestAnEmptyDatabaseIsFilledWhenTheOperatorSaysSo(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Postgres: checkingAlways})
	s.put("vip", "30d", "u1", "u2")
	s.awaitClaim()
	for range 2 { // the new one is claimed too
		dropAll(t, s.database)
		s.AwaitFinding(finding.PostgresReplaced, "n1")
		s.awaitRefusedList("not the database")
		s.run("dismiss", string(finding.PostgresReplaced)).Want(t, 0, "")
		s.awaitMembers("u1", "u2")
		s.awaitClaim()
	}
}

// dropAll empties a database that nodes are using. It may lose a deadlock, and tries again.
func dropAll(t *testing.T, database string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "dropping all", func() error {
		return postgres.TryExecute(database, `DROP SCHEMA public CASCADE; CREATE SCHEMA public`)
	})
}

// lockUsers holds the copy up, as CREATE INDEX does.
func lockUsers(t *testing.T, database string) (unlock func()) {
	locker, err := pgx.Connect(t.Context(), database)
	if err == nil {
		_, err = locker.Exec(t.Context(), `BEGIN; LOCK users IN SHARE MODE`)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() { _ = locker.Close(t.Context()) }
}

func TestALaggingListIsJudgedByItsOwnTime(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{BucketWidth: "1s"})
	s.put("vip", "30d", "u1", "u2")
	s.awaitMembers("u1", "u2") // a database's first flush is slow, and must not count against these lifetimes
	s.put("optout", "8s", "u1")
	s.put("sign", "9s", "u1")
	s.awaitMembers("u1", "u2")
	defer lockUsers(t, s.database)()
	s.run("put", "u1", "optout").Want(t, 0, "renewed")
	s.await(http.MethodGet, "/segments/sign/count", "", http.StatusOK, `"usersCount":0`)
	if err := harness.WantReply(http.MethodPost, s.Nodes[0].Base+"/audience/users?consistency=local", `{"q":"vip AND NOT optout"}`, http.StatusOK, `[{"ID":"u2"}]`); err != nil {
		t.Error(err)
	}
	s.await(http.MethodGet, "/segments/optout/users?consistency=local", "", http.StatusOK, `{"users":[{"ID":"u1"}],"next":null}`) // by a row that has expired
}

func TestASetBackDatabaseListsNobodyUntilItIsRefilled(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Shards: 1})
	s.put("vip", "30d", "erased", "stays")
	s.awaitMembers("erased", "stays")
	dump := postgres.Script(t, s.database)
	s.run("rm", "erased", "--suppress", "none").Want(t, 0, "")
	s.awaitMembers("stays")
	s.await(http.MethodGet, "/cluster", "", http.StatusOK, `"outboxRows":0`)
	s.Pause(s.Nodes[0])
	postgres.Execute(t, s.database, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()`)
	postgres.Load(t, s.database, dump)
	unlock := lockUsers(t, s.database)
	s.Resume(s.Nodes[0])
	s.awaitRefusedList("it has lost writes")
	if got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{Method: http.MethodGet, URL: s.Nodes[0].Base + "/changes?order=newest"}); err != nil ||
		got.Status != http.StatusServiceUnavailable {
		t.Errorf("a look back at the feed: %v, %v; want 503", got, err)
	}
	unlock()
	s.awaitMembers("stays")
	s.await(http.MethodGet, "/changes?order=newest", "", http.StatusOK, `"ID":"stays"`)
}

// Both go back to their backups, as in a rehearsal or after the loss of a site.
func TestARestoredClusterHoldsItsWebhooks(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "removed", "stays")
	s.crm.Await(0, "removed", "stays")
	restore, dump := s.backUp(), postgres.Script(t, s.database)
	s.run("rm", "removed", "vip").Want(t, 0, "")
	s.crm.Await(0, "stays")
	s.Kill(s.Nodes...)
	postgres.Load(t, s.database, dump)
	restore()
	s.put("vip", "30d", "unsent")
	s.awaitMembers("removed", "stays", "unsent")
	s.Restart(s.Nodes[0])
	s.AwaitFinding(finding.WebhooksHeld, "")
	if s.crm.Senders() != 1 {
		t.Fatal("the restored cluster has sent a request")
	}
	s.run("dismiss", string(finding.WebhooksHeld)).Want(t, 0, "")
	s.crm.Await(1)
	s.put("vip", "30d", "later")
	s.crm.Await(1, "later")
	if s.crm.Senders() != 2 {
		t.Error("the requests do not name their incarnations")
	}
}

// PostgreSQL loses what a resync has loaded: an erasure, an addition that makes up for it, and a renewal.
func TestADatabaseFromBeforeAResyncHasAGap(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "erased", "renewed")
	s.awaitMembers("erased", "renewed")
	restore, dump := s.backUp(), postgres.Script(t, s.database)
	s.run("rm", "erased", "--suppress", "none").Want(t, 0, "")
	s.put("vip", "never", "added", "renewed")
	s.awaitMembers("added", "renewed")
	restore()
	s.AwaitNoFinding(finding.PostgresTaken)
	postgres.Load(t, s.database, dump)
	s.AwaitFinding(finding.PostgresTaken, "") // it is the old cluster's again
	s.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "")
	s.AwaitFinding(finding.PostgresGap, "")
	s.awaitRefusedList("close the gap")
	differing := s.run("verify", "--dsn", s.database)
	differing.Want(t, 1, "erased")
	differing.Want(t, 1, "renewed")
}

// The first server's clock was a day ahead, which the stamp stands for, and the standby lacks its last event.
func TestAReceiverSkipsNothingAfterAFailover(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "first")
	s.crm.Await(0, "first")
	standby := postgres.Script(t, s.database)
	postgres.Execute(t, s.database, `UPDATE headcount_feed SET head_stamp = head_stamp + 86400e6`)
	ahead := postgres.Number(t, s.database, `SELECT head_stamp FROM headcount_feed`)
	s.put("vip", "30d", "second")
	s.crm.Await(0, "first", "second")
	harness.Eventually(t, time.Minute, "the cluster following the stamps", func() error {
		if postgres.Number(t, s.database, `SELECT head_stamp FROM headcount_feed`) < ahead+1e6 {
			return fmt.Errorf("they stay at %d", ahead)
		}
		return nil
	})
	s.Kill(s.Nodes...)
	postgres.Load(t, s.database, standby)
	s.StartAll()
	s.put("vip", "30d", "third")
	s.run("rm", "first", "--suppress", "none").Want(t, 0, "")
	s.crm.Await(0, "second", "third")
}
