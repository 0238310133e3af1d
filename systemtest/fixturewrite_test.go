package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/pg/feed"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// fixtureHost is an address that no test listens at: nodes that open a fixture look for each other there too.
const fixtureHost = "127.0.77.1"

// TestWriteFixture builds a release, and has it write its fixture. It stores each kind of data three times: in snapshots,
// only in the log, and in the outbox. Add a new release to [releases], and its new kinds to [fixture.storeEveryKind]. Then:
//
//	HEADCOUNT_SYSTEMTEST_FIXTURE=0.7.0 go test -count=1 -run TestWriteFixture ./systemtest
func TestWriteFixture(t *testing.T) {
	r := release(os.Getenv("HEADCOUNT_SYSTEMTEST_FIXTURE"))
	if r == "" {
		t.Skip("HEADCOUNT_SYSTEMTEST_FIXTURE names no release")
	}
	if !slices.Contains(releases, r) {
		t.Fatalf("HEADCOUNT_SYSTEMTEST_FIXTURE=%s: want one of %v", r, releases)
	}
	f, states := newFixture(t, r), t.TempDir()
	f.program = r.program(t)
	f.fixtureContent = fixtureContent{
		At: time.Now().Unix(), ShardCount: 2, Members: map[string]map[string]int64{}, Suppressed: map[string]bool{},
		Audiences: map[string]difference{}, Changed: map[string]string{},
	}
	archive, err := filepath.Abs(fixturePath(r))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(f.Dir) // a finding quotes the path of a data directory, so that is relative
	for range 3 {
		n := f.AddNodeAt(fixtureHost, harness.FreePorts(t, 3))
		n.Program, n.Data = f.program, n.ID
	}

	f.dir = filepath.Join(states, stoppedState)
	f.startWithBothLogStores()
	f.watch("snapshot")
	f.storeEveryKind("snapshot")
	f.interruptImport()
	f.changeCluster()
	f.outrunSnapshots()
	f.stopRunning()
	f.Settings.Raft = map[string]string{"snapshot_bytes": "64MiB"}
	f.startWithBothLogStores()
	f.watch("log")
	f.storeOnlyInTheLog("log")
	f.awaitCopyAndWebhook()
	f.readHistory()
	f.stopRunning()
	f.keep()

	f.dir = filepath.Join(states, killedState)
	f.startWithADamagedReplica()
	if r.since("0.2.0") {
		f.stallReplacement()
	}
	postgres.Execute(t, f.database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	f.storeOnlyInTheLog("outbox")
	f.readHistory()
	if r.since("0.6.0") {
		f.Drained = "n2"
		f.run("drain", f.Drained).Want(t, 0, "")
	}
	backup := filepath.Join(f.Dir, backupFile)
	if r.since("0.2.0") {
		f.run("backup", "--to", backup).Want(t, 0, "")
	}
	f.Kill(f.Nodes...)
	postgres.Execute(t, f.database, `drop function if exists refuse, stall cascade; drop sequence if exists stalls`)
	if postgres.Number(t, f.database, `select count(*) from users where id like '%-outbox%'`) != 0 {
		t.Fatal("PostgreSQL has writes that should be only in the outbox")
	}
	f.keep()
	if r.since("0.2.0") {
		harness.CopySparse(t, backup, f.dir)
	}
	harness.Pack(t, states, archive)
}

// startWithBothLogStores starts the nodes, of which the last keeps its log in bbolt.
func (f *fixture) startWithBothLogStores() {
	f.t.Helper()
	usual := harness.ReadText(f.t, f.WriteFile(f.Nodes))
	bolt := harness.WriteInput(f.t, "bolt.yml", strings.Replace(usual, "raft:\n", "raft:\n  log_store: bolt\n", 1))
	f.Start(f.Nodes[0])
	f.Start(f.Nodes[1])
	f.Start(f.Nodes[2], "--config", bolt)
	f.WaitReady(f.Nodes...)
}

// startWithADamagedReplica leaves a finding in the cluster's document, if the release has findings.
func (f *fixture) startWithADamagedReplica() {
	f.t.Helper()
	if !f.release.since("0.3.0") {
		f.startWithBothLogStores()
		return
	}
	n := f.Nodes[1]
	if err := os.RemoveAll(filepath.Join(n.Data, "groups", "shard-0")); err != nil {
		f.t.Fatal(err)
	}
	f.startWithBothLogStores()
	f.AwaitFinding(finding.ReplicaDamaged, n.ID)
	f.Findings = append(f.Findings, finding.ReplicaDamaged)
	workload.VerifySettled(f.t, f.Nodes, true)
	harness.WaitSaying(f.t, "ok", "healthcheck", n.Base+"/readyz/full")
}

func (f *fixture) watch(round string) {
	f.t.Helper()
	if !f.release.since("0.4.0") {
		return
	}
	title := "watched-" + round
	follow.Watch(f.t, f.Nodes[0], title)
	f.Watches = append(f.Watches, title)
	if f.Cursor == "" {
		f.Cursor = awaitChanges(f.t, f.Nodes[0], feed.Now)
	}
}

func numbered(prefix string, from, to int) (ids []string) {
	for i := from; i < to; i++ {
		ids = append(ids, fmt.Sprint(prefix, i))
	}
	return ids
}

// storeEveryKind writes all that the release can store for users, under names that have the round.
func (f *fixture) storeEveryKind(round string) {
	f.t.Helper()
	name := func(word string) string { return word + "-" + round }
	users := numbered(name("user")+"-", 0, 30) // enough for each shard to get some
	f.put("sports", f.inDays(100), users...)
	f.put("sports", f.inDays(390), users[:10]...)
	f.put("news", f.inDays(200), users[5:20]...)
	f.put("Köln & 東京", f.inDays(300), name("José"))
	f.put("past", f.inDays(-10), name("expired"))
	f.remove("sports", users[29])
	f.erase(users[6], "")

	if f.release.since("0.2.0") {
		f.put("decade", f.inDays(3650), users[0])
		f.erase(users[7], "?suppress=300d")
		f.Suppressed[users[7]] = false

		f.put(name("emptied"), f.inDays(100), users[10:]...)
		f.send(http.MethodDelete, "/segments/"+name("emptied"), "")
		delete(f.Members, name("emptied"))

		f.put(name("replaced"), f.inDays(100), users[10:25]...)
		f.put(name("next"), f.inDays(50), users[20:]...)
		f.send(http.MethodPost, "/segments/"+name("replaced")+"/replace", fmt.Sprintf(`{"with":%q}`, name("next")))
		f.Members[name("replaced")] = f.Members[name("next")]
		delete(f.Members, name("next"))
	}
	if f.release.since("0.4.0") {
		f.put("optout", never, users[:3]...)
		f.send(http.MethodPut, "/audiences/"+name("fans"), `{"q":"sports AND NOT optout"}`)
		f.Audiences[name("fans")] = difference{"sports", "optout"}
		f.changeWatched(round)
	}
	if f.release.since("0.5.0") {
		f.postInOrder(name("ordered"), `"remove":true`, removalOrder)
		f.Ordered = append(f.Ordered, name("ordered"))
	}
	if f.release.since("0.6.0") {
		f.erase(users[8], "?suppress=never")
		f.Suppressed[users[8]] = true

		f.erase(name("lifted"), "?suppress=never")
		f.run("unsuppress", name("lifted")).Want(f.t, 0, "")
		f.Lifted = append(f.Lifted, name("lifted"))

		f.put(protectedTitle, never, users[0])
		f.beginUpload(openUpload{Title: name("uploaded"), User: name("comes"), Erased: users[9]})
	}
}

func (f *fixture) beginUpload(u openUpload) {
	f.t.Helper()
	f.put(u.Title, f.inDays(100), u.Erased, "left-out")
	var begun struct{ Upload string }
	reply := f.send(http.MethodPost, "/uploads", fmt.Sprintf(`{"kind":"replace","lease":"1d","segments":[%q]}`, u.Title))
	if err := json.Unmarshal([]byte(reply), &begun); err != nil {
		f.t.Fatal(err)
	}
	u.ID = begun.Upload
	f.send(http.MethodPost, "/users?upload="+u.ID, "["+recordOf(u.User, u.Title, never)+"]")
	f.erase(u.Erased, "")
	f.Uploads = append(f.Uploads, u)
}

// changeCluster splits a shard, and changes the replicated settings that the release has.
func (f *fixture) changeCluster() {
	f.t.Helper()
	if !f.release.since("0.2.0") {
		return
	}
	f.run("split").Want(f.t, 0, "")
	f.ShardCount++
	harness.WaitPlaced(f.t, f.Nodes, f.ShardCount)
	for _, s := range []struct {
		since      release
		key, value string
	}{
		{"0.2.0", "cluster.history_points", "777"},
		{"0.3.0", "cluster.purge_within", "9d"},
		{"0.6.0", "postgres.lag_max", "1h"},
		{"0.6.0", "write.protected_segments", `["` + protectedTitle + `"]`},
		{"0.7.0", "write.expiry_step", "2h"},
	} {
		if f.release.since(s.since) {
			f.run("set", s.key, s.value).Want(f.t, 0, "")
			f.Changed[s.key] = s.value
		}
	}
}

// snapshots returns the directories of all snapshots of shards.
func (f *fixture) snapshots() []string {
	found, _ := filepath.Glob(filepath.Join(f.Dir, "n?", "groups", "shard-*", "snapshots", "*[0-9]")) // the pattern is valid
	return found
}

// snapshotsSince returns, by the name of a shard, how many of its replicas have a snapshot that is none of these.
func (f *fixture) snapshotsSince(before []string) map[string]int {
	replicas := map[string]bool{}
	for _, path := range f.snapshots() {
		if !slices.Contains(before, path) {
			replicas[filepath.Join(path, "..", "..")] = true
		}
	}
	shards := map[string]int{}
	for path := range replicas {
		shards[filepath.Base(path)]++
	}
	return shards
}

// outrunSnapshots renews a few long IDs, which compress well, until every replica has taken a new snapshot.
func (f *fixture) outrunSnapshots() {
	f.t.Helper()
	before, ids, expiry := f.snapshots(), numbered(strings.Repeat("x", 120), 0, 400), f.inDays(30)
	harness.Eventually(f.t, 5*time.Minute, "a new snapshot of each replica", func() error {
		taken := f.snapshotsSince(before)
		if len(taken) == f.ShardCount && slices.Min(slices.Collect(maps.Values(taken))) == len(f.Nodes) {
			return nil
		}
		expiry += 60
		f.put("filler", expiry, ids...)
		time.Sleep(harness.PollEvery)
		return fmt.Errorf("so many have one: %v", taken)
	})
}

// storeOnlyInTheLog is [fixture.storeEveryKind], which no snapshot may follow.
func (f *fixture) storeOnlyInTheLog(round string) {
	f.t.Helper()
	before := f.snapshots()
	f.storeEveryKind(round)
	time.Sleep(5 * time.Second) // for two ticks, which the history records
	if taken := f.snapshotsSince(before); len(taken) > 0 {
		f.t.Fatalf("snapshots were taken in the round %s: %v", round, taken)
	}
}

func (f *fixture) awaitCopyAndWebhook() {
	f.t.Helper()
	workload.VerifySettled(f.t, f.Nodes, true)
	if f.webhook != nil {
		harness.Eventually(f.t, time.Minute, "the webhook", f.compareWebhook)
		f.Delivered = len(f.Events)
	}
}

func (f *fixture) readHistory() {
	f.t.Helper()
	paths := []string{"/segments/sports", "/segments/news"}
	if f.release.since("0.4.0") {
		paths = append(paths, "/audiences/fans-snapshot")
	}
	f.History = map[string][]historyPoint{}
	for _, path := range paths {
		points, err := historyAt(f.t, f.Nodes[0], path+"/history?from=1000000000")
		if err != nil || len(points) < 2 {
			f.t.Fatalf("the history of %s: %v, %v", path, points, err)
		}
		points = points[:len(points)-1] // the newest may be on its way to other replicas
		f.History[fmt.Sprintf("%s/history?to=%d", path, points[len(points)-1].At)] = points
	}
}

// stallReplacement replaces a list with one that is too large for one transaction, and stops the copy of one shard partway.
func (f *fixture) stallReplacement() {
	f.t.Helper()
	const (
		title = "large"
		size  = 11_000 // shard 1 has half of it, which is more than a flush replaces
	)
	expiry := f.inDays(100)
	f.put(title, expiry, numbered("u", 0, 100)...)
	workload.VerifySettled(f.t, f.Nodes, true)

	partway, flags := `index < 0`, []string{"--replace", "--from", "ndjson"}
	if f.release.since("0.5.0") {
		partway, flags = `aside #>> '{jobs,0,steps}' = '1'`, append(flags, "--full-speed")
	}
	if f.release.since("0.6.0") { // a later step, at which the difference is written
		partway = `aside #>> '{jobs,0,steps}' = '2'`
	}
	(&site{t: f.t, database: f.database}).stall(`SELECT ` + partway + ` FROM (SELECT OLD.*) AS cursor`)
	delete(f.Members, title)
	var records strings.Builder
	for _, id := range numbered("u", 50, 50+size) {
		fmt.Fprintln(&records, recordOf(id, title, expiry))
		f.note(title, expiry, id)
	}
	file := harness.WriteInput(f.t, "list.ndjson", records.String())
	f.run(slices.Concat([]string{"import"}, flags, []string{file})...).Want(f.t, 0, "")
	harness.Eventually(f.t, time.Minute, "the copy being partway", func() error {
		return postgres.TryExecute(f.database, `SELECT 1 / count(*) FROM headcount_cursor WHERE `+partway)
	})
}

// keep writes the state of a cluster that has ended to f.dir.
func (f *fixture) keep() {
	f.t.Helper()
	f.At = time.Now().Unix()
	content, err := json.MarshalIndent(f.fixtureContent, "", "\t")
	if err := errors.Join(err, os.Mkdir(f.dir, 0o700)); err != nil {
		f.t.Fatal(err)
	}
	harness.WriteText(f.t, string(content), f.dir, contentFile)
	harness.WriteText(f.t, postgres.Script(f.t, f.database), f.dir, dumpFile)
	for _, n := range f.Nodes {
		harness.CopySparse(f.t, n.Data, f.dir)
	}
}
