package systemtest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/internal/testenv/bouncer"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// secondCluster lays out a cluster of one node with the settings of a site, and thus its database and its webhook.
func (s *site) secondCluster() *site {
	return &site{harness.NewCluster(s.t, 1, s.Settings), s.t, s.database, s.crm}
}

// copyDisk gives the node of another site a copy of the data directory of this site's first node, which is killed for that.
func (s *site) copyDisk(to *site) {
	n := s.Nodes[0]
	s.Kill(n)
	if err := os.CopyFS(to.Nodes[0].Data, os.DirFS(n.Data)); err != nil {
		s.t.Fatal(err)
	}
	s.separateFrom(to)
	s.Start(n)
	s.WaitReady(n)
	s.awaitPeerAddress(n) // or its next start would meet the copy at the old address, and exit
}

// awaitPeerAddress waits until the cluster has recorded a node's present peer address.
func (s *site) awaitPeerAddress(n *harness.Node) {
	s.t.Helper()
	s.await(http.MethodGet, "/cluster", "", http.StatusOK, `"peer":"`+n.Peer+`"`)
}

// giveNewPlace does to a stopped node what a reboot of its host does.
func (s *site) giveNewPlace(n *harness.Node) {
	moved := filepath.Join(s.t.TempDir(), "data")
	if err := os.CopyFS(moved, os.DirFS(n.Data)); err != nil {
		s.t.Fatal(err)
	}
	n.Data = moved
}

// separateFrom gives this site's node another peer address from its next start on, and the other site's node the present one.
// A copy of the data directory then cannot reach this site, as in another network. Otherwise the copy would exit.
func (s *site) separateFrom(other *site) {
	a, b := s.Nodes[0], other.Nodes[0]
	a.Peer, b.Peer = b.Peer, a.Peer
}

// secondClusters each give a node the data with which it becomes a second cluster beside a site.
var secondClusters = map[string]func(first, second *site){
	"new": func(_, _ *site) {},
	"restored": func(first, second *site) {
		file := filepath.Join(first.t.TempDir(), "backup")
		first.run("backup", "--to", file).Want(first.t, 0, "wrote")
		second.Offline(second.Nodes[0], "restore", file).Want(first.t, 0, "")
	},
	"from-postgres": func(_, second *site) {
		second.Offline(second.Nodes[0], "restore", "--from", "postgres").Want(second.t, 0, "")
	},
	"recovered": func(first, second *site) {
		first.copyDisk(second)
		second.Offline(second.Nodes[0], "recover", "--yes").Want(first.t, 0, "")
	},
	"copied": (*site).copyDisk,
}

// intrude does what testers do to a cluster that is kept out, and wants all that needs the database refused.
func (s *site) intrude() {
	s.t.Helper()
	if taken := s.AwaitFinding(finding.PostgresTaken, ""); !strings.Contains(taken.Message, "the cluster systemtest (incarnation ") {
		s.t.Errorf("the finding does not name the owner: %s", taken.Message)
	}
	s.run("dismiss", string(finding.WebhooksHeld)) // only a restored cluster has these two
	s.run("dismiss", string(finding.ResyncNeeded))
	s.run("empty", "vip", "--yes") // only a restored or recovered cluster accepts that
	s.await(http.MethodGet, "/changes", "", http.StatusServiceUnavailable, "")
	s.awaitRefusedList("")
	s.run("resync", "--dry-run").Want(s.t, 1, "that cluster is running")
	s.run("dismiss", string(finding.PostgresTaken)).Want(s.t, 1, "that cluster is running")
}

// wantOwner wants a site to copy, list and send as if it were alone. Its segment vip has the members that sort before "z".
func (s *site) wantOwner(resets int, members ...string) {
	s.t.Helper()
	s.put("vip", "30d", "z")
	members = append(members, "z")
	s.awaitMembers(members...)
	s.crm.Await(resets, members...)
	s.run("verify", "--dsn", s.database).Want(s.t, 0, " 0 different, 0 not decided")
	s.AwaitNoFinding(finding.PostgresTaken)
}

func TestASecondClusterLeavesTheDatabaseAlone(t *testing.T) {
	t.Parallel()
	for name, prepare := range secondClusters {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			testSecondCluster(t, postgres.NewDatabase(t), prepare)
		})
	}
}

func TestASecondClusterBehindAPoolerWithARestrictedRole(t *testing.T) {
	harness.ParallelLight(t)
	testenv.Long(t, "needs PgBouncer")
	testSecondCluster(t, bouncer.InTransactionMode(t, newAdministered(t).dsn, harness.FreePorts(t, 1)), secondClusters["restored"])
}

func testSecondCluster(t *testing.T, database string, prepare func(first, second *site)) {
	first := startSite(t, harness.Settings{PostgresURL: database, Postgres: checkingAlways})
	first.put("vip", "30d", "u1", "u2")
	first.awaitClaim()
	if log := harness.ReadText(t, first.Nodes[0].Log); strings.Contains(log, "converting the table") {
		t.Errorf("a new table is not made in its final layout:\n%s", log)
	}
	second := first.secondCluster()
	prepare(first, second)
	follow.Watch(t, first.Nodes[0], "later") // which the second cluster does not know
	second.StartAll()
	second.intrude()

	first.Kill(first.Nodes...) // a cluster that has run beside the owner does not inherit from it
	second.awaitSilentOwner()
	second.Restart(second.Nodes[0])
	second.awaitRefusedList("")
	first.StartAll()
	first.wantOwner(0, "u1", "u2")
	if watches := postgres.Number(t, database, `SELECT count(segment) FROM headcount_watches`); watches != 2 || first.crm.Senders() != 1 {
		t.Errorf("%d watches and %d senders, want 2 and 1", watches, first.crm.Senders())
	}
}

// Each kind of successor begins while the old cluster is frozen, or has ended. Then the old cluster goes on.
func TestAReplacedClusterStaysOut(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"restored", "from-postgres", "recovered", "copied"} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			old := startSite(t, harness.Settings{Postgres: checkingAlways})
			old.put("vip", "30d", "u1", "u2")
			old.awaitClaim()
			old.crm.Await(0, "u1", "u2")
			next := old.secondCluster()
			secondClusters[name](old, next)
			old.Pause(old.Nodes[0])
			next.StartAll()
			next.WaitReady(next.Nodes...)
			next.resync()
			next.put("vip", "30d", "u3")
			next.awaitMembers("u1", "u2", "u3")

			old.Resume(old.Nodes[0])
			old.intrude()
			old.wantResyncAwaited()
			old.Restart(old.Nodes[0])
			old.awaitRefusedList("")
			next.awaitMembers("u1", "u2", "u3")
			next.run("verify", "--dsn", next.database).Want(t, 0, " 0 different, 0 not decided")
			next.AwaitNoFinding(finding.PostgresTaken)
		})
	}
}

func TestAnOperatorGivesTheDatabaseToAClusterThatWasKeptOut(t *testing.T) {
	harness.ParallelLight(t)
	old := startSite(t, harness.Settings{Postgres: checkingAlways})
	old.put("vip", "30d", "u1")
	old.awaitClaim()
	next := old.secondCluster()
	secondClusters["restored"](old, next)
	next.StartAll()
	next.AwaitFinding(finding.PostgresTaken, "")
	next.run("resync").Want(t, 1, "that cluster is running")

	old.Kill(old.Nodes...)
	next.resync()
	next.awaitMembers("u1")
	next.AwaitNoFinding(finding.PostgresTaken)

	next.Kill(next.Nodes...) // that was a mistake
	old.StartAll()
	old.AwaitFinding(finding.PostgresTaken, "")
	old.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "")
	old.put("vip", "30d", "u2")
	old.awaitMembers("u1", "u2")
	old.AwaitNoFinding(finding.PostgresTaken)

	next.StartAll()
	next.AwaitFinding(finding.PostgresTaken, "")
	next.wantResyncAwaited()
}

func TestAReplacedClusterServesNobodyWhileItsSuccessorsDatabaseIsEmpty(t *testing.T) {
	harness.ParallelLight(t)
	old := startSite(t, harness.Settings{Postgres: checkingAlways})
	old.put("vip", "30d", "u1")
	old.awaitClaim()
	next := old.secondCluster()
	secondClusters["restored"](old, next)
	old.Kill(old.Nodes...)
	next.StartAll()
	next.resync()
	next.Kill(next.Nodes...)
	old.StartAll()
	old.AwaitFinding(finding.PostgresTaken, "")

	dropAll(t, old.database)
	old.AwaitFinding(finding.PostgresReplaced, "n1")
	old.wantResyncAwaited()

	old.run("dismiss", string(finding.PostgresReplaced)).Want(t, 0, "")
	old.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "")
	old.put("vip", "30d", "u2")
	old.AwaitNoFinding(finding.PostgresTaken)
}

// A tester empties a segment in a cluster that has started while the owner is down.
func TestAClusterThatStartsWhileTheOwnerIsDownStaysOut(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"new", "restored", "copied"} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			first := startSite(t, harness.Settings{Postgres: checkingAlways})
			first.put("vip", "30d", "u1")
			first.awaitClaim()
			second := first.secondCluster()
			secondClusters[name](first, second)
			first.put("vip", "30d", "u2")
			first.awaitMembers("u1", "u2")
			first.Kill(first.Nodes...)
			second.StartAll()
			second.awaitSilentOwner()
			second.run("dismiss", string(finding.ResyncNeeded))
			second.run("empty", "vip", "--yes")
			second.awaitRefusedList("")
			first.StartAll()
			first.wantOwner(0, "u1", "u2")
		})
	}
}

func (s *site) awaitSilentOwner() {
	s.t.Helper()
	s.AwaitFindings(time.Minute, "the owner's silence", func(found []finding.Finding) bool {
		return strings.Contains(strings.Join(finding.Texts(found), " "), "silent at present")
	})
}

func TestARestoredClusterServesNobodyUntilItsResync(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"restored", "copied"} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			old := startSite(t, harness.Settings{})
			old.put("vip", "30d", "erased", "returns", "stays")
			old.awaitMembers("erased", "returns", "stays")
			s := old.secondCluster()
			secondClusters[name](old, s)
			old.run("rm", "erased", "--suppress", "never").Want(t, 0, "")
			old.run("rm", "returns", "vip").Want(t, 0, "")
			old.awaitMembers("stays")
			old.Kill(old.Nodes...)

			s.StartAll()
			s.WaitReady(s.Nodes...)
			s.wantResyncAwaited()
			s.run("resync", "--dry-run").Want(t, 0, "memberships to load: 1,")
			s.wantResyncAwaited()
			s.AwaitFinding(finding.PostgresTaken, "")
			s.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "dismissed")
			s.wantResyncAwaited()

			s.run("resync").Want(t, 0, "is equal to PostgreSQL")
			s.run("put", "returns", "vip").Want(t, 0, "created")
			s.run("put", "erased", "vip").Want(t, 0, "suppressed")
			s.awaitMembers("returns", "stays")
		})
	}
}

// The owner is down, so only the database shows that the cluster lacks an erasure.
func TestAClusterThatLacksWritesServesNobodyFromItsStart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"new", "copied", "replaced"} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			owner := startSite(t, harness.Settings{})
			owner.put("vip", "30d", "erased", "stays")
			owner.awaitMembers("erased", "stays")
			s := owner.secondCluster()
			if name == "replaced" {
				secondClusters["restored"](owner, s)
				owner.Kill(owner.Nodes...)
				owner, s = s, owner
				owner.StartAll()
				owner.WaitReady(owner.Nodes...)
				owner.resync()
			} else {
				secondClusters[name](owner, s)
			}
			owner.run("rm", "erased", "--suppress", "never").Want(t, 0, "")
			owner.awaitMembers("stays")
			owner.Kill(owner.Nodes...)

			s.Settings.PostgresURL += "&post_auth_delay=3" // so the node could serve before PostgreSQL has answered
			began := time.Now()
			s.StartAll()
			s.wantNobodyServedUntil(began.Add(5 * time.Second)) // when a node may give up
			s.AwaitFinding(finding.ResyncNeeded, "")
			s.WaitReady(s.Nodes...)
			s.wantResyncAwaited()
		})
	}
}

func (s *site) wantNobodyServedUntil(end time.Time) {
	for time.Now().Before(end) {
		for _, r := range []harness.Request{
			{Method: http.MethodGet, URL: s.Nodes[0].Base + "/users/erased?consistency=local"},
			{Method: http.MethodPost, URL: s.Nodes[0].Base + "/users", Body: []byte(`{"ID":"erased","segment":"vip"}`)},
		} {
			got, err := harness.SendWithin(s.t.Context(), time.Minute, r)
			if err == nil && got.Status != http.StatusServiceUnavailable && time.Now().Before(end) {
				s.t.Fatalf("%s %s: %v", r.Method, r.URL, got)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Half of the nodes return with new places, so they take no seats. One of the shards has two of its three replicas among them.
func TestAnOwnerWithoutAMajorityServesAfterAReboot(t *testing.T) {
	harness.ParallelLight(t)
	s := startSiteOf(t, 4, harness.Settings{Shards: 4})
	ids := formatEach("u%d", 40)
	s.put("vip", "30d", ids...)
	s.Kill(s.Nodes...)
	for _, n := range s.Nodes[:2] {
		s.giveNewPlace(n)
		s.Start(n)
	}
	harness.Eventually(t, 2*time.Minute, "a lookup", func() (err error) {
		for _, id := range ids {
			if err = harness.WantReply(http.MethodGet, s.Nodes[0].Base+"/users/"+id+"?consistency=local", "", http.StatusOK, "vip"); err == nil {
				break
			}
		}
		return err
	})
}

// wantResyncAwaited wants every kind of write, lookup and list refused.
func (s *site) wantResyncAwaited() {
	s.t.Helper()
	s.wantUsersRefused("run headcount resync")
}

func (s *site) wantUsersRefused(words string) {
	s.t.Helper()
	const record = `{"ID":"returns","segment":"vip"}`
	for _, r := range [][3]string{
		{http.MethodPost, "/users", record},
		{http.MethodPost, "/users", "[" + record + "]"},
		{http.MethodDelete, "/users/stays"},
		{http.MethodDelete, "/segments/vip"},
		{http.MethodGet, "/users/erased?consistency=local"},
		{http.MethodGet, "/users/erased/segments/vip"},
		{http.MethodPost, "/users/lookup", `{"IDs":["erased"]}`},
		{http.MethodPost, "/users/lookup/all", `{"ID":"erased"}`},
		{http.MethodPost, "/users/lookup/expiries", `{"IDs":["erased"],"titles":["vip"]}`},
		{http.MethodPost, "/users/lookup/segments", `{"IDs":["erased"],"q":"vip","horizon":0}`},
		{http.MethodGet, "/segments/vip/users?allow_incomplete=true"},
	} {
		if err := harness.WantReply(r[0], s.Nodes[0].Base+r[1], r[2], http.StatusServiceUnavailable, words); err != nil {
			s.t.Error(err)
		}
	}
}

func TestOlderDisksServeNobodyWhilePostgresIsDown(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	old := startSite(t, harness.Settings{PostgresURL: server.Database, Postgres: checkingAlways})
	old.put("vip", "30d", "erased", "stays")
	old.awaitClaim()
	s := old.secondCluster()
	old.copyDisk(s)
	old.run("rm", "erased", "--suppress", "never").Want(t, 0, "")
	old.awaitMembers("stays")
	old.Kill(old.Nodes...)
	server.Stop()
	for range 2 { // the first start leaves nothing that vouches for the second
		s.StartAll()
		s.WaitReady(s.Nodes...)
		s.AwaitFinding(finding.OwnerUnchecked, "")
		s.wantUsersRefused("bring PostgreSQL back")
		s.run("count", "vip").Want(t, 0, "2")
		if err := s.Nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
	}
	s.StartAll()
	server.Start()
	s.AwaitFinding(finding.ResyncNeeded, "")
	s.resync()
	s.run("put", "erased", "vip").Want(t, 0, "suppressed")
	s.AwaitNoFinding(finding.OwnerUnchecked)
}

func TestTheOwnerStartsWhilePostgresIsDown(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	s := startSiteOf(t, 3, harness.Settings{PostgresURL: server.Database, Postgres: checkingAlways})
	s.put("vip", "30d", "u1")
	s.awaitClaim()
	restart := func(rebooted ...*harness.Node) {
		s.Kill(s.Nodes...)
		for _, n := range rebooted {
			s.giveNewPlace(n)
		}
		s.StartAll()
		s.WaitReady(s.Nodes...)
	}
	wantServed := func() {
		t.Helper()
		for _, n := range s.Nodes {
			harness.Eventually(t, time.Minute, "a write to "+n.ID, func() error {
				return harness.WantReply(http.MethodPost, n.Base+"/users", `{"ID":"u2","segment":"vip"}`, 0, `"status":"`)
			})
		}
		s.AwaitNoFinding(finding.OwnerUnchecked)
	}
	server.Stop()
	restart(s.Nodes[:2]...) // the third vouches for them
	wantServed()

	restart(s.Nodes...)
	s.AwaitFinding(finding.OwnerUnchecked, "")
	s.wantUsersRefused("bring PostgreSQL back")
	server.Start()
	wantServed()
	s.awaitMembers("u1", "u2")

	server.Stop()
	restart(s.Nodes...)
	s.AwaitFinding(finding.OwnerUnchecked, "")
	s.run("dismiss", string(finding.OwnerUnchecked)).Want(t, 0, "dismissed")
	s.Restart(s.Nodes[0])
	wantServed()
}

// Only the document knows, since the node cannot ask PostgreSQL.
func TestOlderDisksServeNobodyAfterARestartWithoutPostgres(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	old := startSite(t, harness.Settings{PostgresURL: server.Database})
	s := old.secondCluster()
	old.copyDisk(s)
	old.put("vip", "30d", "u1")
	old.awaitMembers("u1")
	old.Kill(old.Nodes...)
	s.StartAll()
	s.AwaitFinding(finding.ResyncNeeded, "")
	server.Stop()
	s.Restart(s.Nodes[0])
	s.wantResyncAwaited()
}

func TestAResyncThatFailsAfterItsTakeoverLeavesNothingServed(t *testing.T) {
	harness.ParallelLight(t)
	old := startSite(t, harness.Settings{})
	old.Kill(old.Nodes...)
	s := old.secondCluster()
	s.StartAll()
	s.AwaitFinding(finding.PostgresTaken, "")
	postgres.Execute(t, s.database, `ALTER TABLE users RENAME COLUMN segment TO unknown`)
	s.run("resync").Want(t, 1, "has taken PostgreSQL over")
	s.AwaitNoFinding(finding.PostgresTaken)
	s.wantResyncAwaited()
}

func TestARestoredClusterWhoseDatabaseIsGoneCanGoOn(t *testing.T) {
	harness.ParallelLight(t)
	old := startSite(t, harness.Settings{Postgres: checkingAlways})
	old.put("vip", "30d", "u1")
	old.awaitClaim()
	s := old.secondCluster()
	secondClusters["restored"](old, s)
	old.Kill(old.Nodes...)
	s.StartAll()
	s.AwaitFinding(finding.PostgresTaken, "")
	dropAll(t, s.database)

	s.AwaitFinding(finding.ResyncNeeded, "")
	s.run("dismiss", string(finding.ResyncNeeded)).Want(t, 0, "")
	s.run("get", "u1").Want(t, 0, "vip")
	s.run("put", "u2", "vip").Want(t, 0, "created")
	s.AwaitFinding(finding.PostgresReplaced, "n1")
	s.run("dismiss", string(finding.PostgresReplaced)).Want(t, 0, "")
	s.awaitMembers("u1", "u2")
	s.AwaitNoFinding(finding.PostgresTaken)
}

func TestANewClusterTakesADatabaseThatWasEmptiedForIt(t *testing.T) {
	harness.ParallelLight(t)
	old := startSite(t, harness.Settings{})
	old.Kill(old.Nodes...)
	s := old.secondCluster()
	s.StartAll()
	s.AwaitFinding(finding.PostgresTaken, "")
	dropAll(t, s.database)
	s.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "")
	s.put("vip", "30d", "u1")
	s.awaitMembers("u1")
}

func TestAClusterThatIsKeptOutLeavesARestoreOfTheDatabaseAlone(t *testing.T) {
	harness.ParallelLight(t)
	first := startSite(t, harness.Settings{Postgres: checkingAlways})
	first.put("vip", "30d", "u1")
	first.awaitClaim()
	dump, second := postgres.Script(t, first.database), first.secondCluster()
	second.StartAll()
	second.intrude()
	postgres.LoadSlowly(t, first.database, dump, func(pause int) {
		if pause == 0 {
			first.AwaitFinding(finding.PostgresReplaced, "n1")
			second.run("watch", "vip")
		}
	})
	first.wantOwner(0, "u1")
}

func TestANewClusterBesideEarlierRows(t *testing.T) {
	t.Parallel()
	for _, decision := range []string{"resync", "dismiss"} {
		t.Run(decision, func(t *testing.T) {
			harness.ParallelLight(t)
			s := startSite(t, harness.Settings{})
			s.put("vip", "30d", "u1")
			s.awaitMembers("u1")
			n := s.Nodes[0]
			s.Kill(n)
			n.Data = t.TempDir()
			s.Offline(n, "restore", "missing.backup").Want(t, 1, "no such file")
			s.Offline(n, "serve").Want(t, 1, "has not finished")

			n.Data = t.TempDir() // as without its volume
			s.Start(n)
			s.WaitReady(n)
			s.AwaitFinding(finding.PostgresTaken, "")
			s.wantResyncAwaited()
			s.Restart(n)
			s.awaitSilentOwner()
			const watches = `SELECT count(segment) FROM headcount_watches`
			if postgres.Number(t, s.database, watches) != 1 {
				t.Error("the earlier cluster's watch has ended")
			}
			if decision == "resync" {
				s.run("resync").Want(t, 1, "nothing was changed: PostgreSQL is from a cluster with another hash key")
				s.run("resync", "--force").Want(t, 0, "is equal to PostgreSQL")
				s.awaitMembers("u1")
			} else {
				s.run("dismiss", string(finding.PostgresTaken)).Want(t, 0, "")
			}
			s.put("other", "30d", "u2")
			s.await(http.MethodGet, "/segments/other/users", "", http.StatusOK, "u2")
			s.AwaitNoFinding(finding.PostgresTaken)
			harness.Eventually(t, time.Minute, "the end of the watch", func() error {
				return postgres.TryExecute(s.database, `SELECT 1 / (1 - (`+watches+`))`)
			})
		})
	}
}
