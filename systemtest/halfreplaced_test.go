package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv/pgtest"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// midway is a node with two shards, which is lost while the segment optout is being replaced.
type midway struct {
	*testing.T
	c                *harness.Cluster
	n                *harness.Node
	database, backup string
	old, next        []string
}

// Sizes of the list.
const (
	expandedList = 100
	jobList      = 5200
)

func startMidway(t *testing.T, size int, settings map[string]string) *midway {
	harness.ParallelLight(t)
	m := &midway{T: t, database: postgres.NewDatabase(t), backup: filepath.Join(t.TempDir(), "backup")}
	m.c = harness.NewCluster(t, 1, harness.Settings{PostgresURL: m.database, Postgres: settings, More: "http: {member_lists: true, stop_delay: 0s}\nwrite: {protected_segments: []}\n"})
	m.n = m.c.Nodes[0]
	for i := range size {
		m.old, m.next = append(m.old, fmt.Sprintf("u%05d", i)), append(m.next, fmt.Sprintf("u%05d", size/2+i))
	}
	m.start()
	m.load("other", m.next[size-40:])
	m.load("optout", m.old, "--wait-for-copy")
	m.run("wrote", "backup", "--to", m.backup)
	return m
}

func (m *midway) start() {
	m.c.Start(m.n)
	m.c.WaitReady(m.n)
}

func (m *midway) run(words string, args ...string) {
	m.Helper()
	got := harness.Command(m, append(args, "--url", m.n.Base)...)
	if got.Status != 0 || !strings.Contains(got.Stdout+got.Stderr, words) {
		m.Fatalf("%q: %+v, want %q", args, got, words)
	}
}

func (m *midway) load(title string, ids []string, flags ...string) {
	m.Helper()
	rest := "," + title + ",never\n"
	m.run("", append([]string{"import", harness.WriteInput(m.T, "list.csv", "id,segment,expiry\n"+strings.Join(ids, rest)+rest)}, flags...)...)
}

func (m *midway) await(condition string) {
	m.Helper()
	conn := pgtest.Connect(m, m.database)
	harness.Eventually(m, time.Minute, condition, func() error { return conn.QueryRow(m.Context(), "SELECT WHERE "+condition).Scan() })
}

// stall lets one shard complete a change, and stops the other at a row.
func (m *midway) stall(change func()) {
	postgres.Execute(m.T, m.database, `create function stall() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger stall before delete on users for each row when (old.id = '`+m.old[len(m.old)/2-1]+`') execute function stall()`)
	change()
	m.await(`EXISTS (SELECT FROM headcount_cursor WHERE incarnation LIKE 'receipt %' AND index % 65536 = 2)`)
}

func (m *midway) replace() { m.load("optout", m.next, "--replace") }

func (m *midway) release() {
	postgres.Execute(m.T, m.database, `drop trigger if exists stall on users`)
}

func (m *midway) restore(from ...string) {
	m.c.Kill(m.n)
	m.release()
	m.n.Data = m.TempDir()
	m.c.Offline(m.n, append([]string{"restore"}, from...)...).Want(m, 0, "")
	m.start()
}

func (m *midway) copyDisk() (dir string) {
	dir = filepath.Join(m.TempDir(), "disk")
	m.c.Kill(m.n)
	if err := os.CopyFS(dir, os.DirFS(m.n.Data)); err != nil {
		m.Fatal(err)
	}
	m.start()
	return dir
}

func (m *midway) startFrom(disk string) {
	m.c.Kill(m.n)
	m.release()
	m.n.Data = disk
	m.start()
}

func (m *midway) wantList(title string, want []string, more ...string) {
	m.Helper()
	harness.Eventually(m, 40*time.Second, "the list of "+title, func() error {
		got, err := harness.GetPage(m.Context(), m.n, title, "&limit=10000"+strings.Join(more, ""))
		if err == nil && !slices.Equal(got.IDs, want) {
			m.Fatalf("%s has %d members, want %d others", title, len(got.IDs), len(want))
		}
		return err
	})
}

func (m *midway) wantIncomplete() {
	m.Helper()
	const accepting = "&allow_incomplete=true" // PostgreSQL may differ
	if f := m.c.AwaitFinding(finding.SegmentIncomplete, ""); !strings.Contains(f.Message, `["optout"]`) {
		m.Errorf("the finding says: %s", f.Message)
	}
	if _, err := harness.Download(m.Context(), m.n, "other AND NOT optout", accepting); err == nil || !strings.Contains(err.Error(), "segment-incomplete") {
		m.Errorf("the list is not refused: %v", err)
	}
	m.wantList("other", m.next[len(m.next)-40:], accepting)
}

// eraseOthers erases users of the new list, and waits until PostgreSQL knows.
func (m *midway) eraseOthers() {
	for _, id := range m.next[len(m.next)-40:] {
		harness.Eventually(m, 20*time.Second, "an erasure", func() error { return harness.WantReply("DELETE", m.n.Base+"/users/"+id, "", 200, "") })
	}
	m.next = m.next[:len(m.next)-40]
	m.wantList("other", nil)
	m.await(`NOT EXISTS (SELECT FROM users WHERE segment = 'other')`)
}

const saysIncomplete = `replacement in 1 of the segments, such as ["optout"]`

func TestHalfAReplacementOutlastsTwoRestores(t *testing.T) {
	m := startMidway(t, jobList, nil)
	m.stall(m.replace)
	m.restore(m.backup)
	goOnWithoutResync(m.c)
	m.wantIncomplete()
	m.restore("--from", "postgres")
	m.run(saysIncomplete, "resync")
	m.wantIncomplete()
	m.replace()
	m.wantList("optout", m.next)
	m.await(`NOT EXISTS (SELECT FROM headcount_cursor WHERE incarnation LIKE 'receipt %' AND index > 65535)`)
}

func TestHalfASmallReplacementAfterOlderDisks(t *testing.T) {
	m := startMidway(t, expandedList, nil)
	disk := m.copyDisk()
	m.stall(m.replace)
	m.startFrom(disk)
	m.run(saysIncomplete, "resync")
	m.wantIncomplete()
	harness.Command(t, "export", "--segment", "optout", "--dsn", m.database, "--url", m.n.Base).Want(t, 1, "half")
	time.Sleep(time.Second) // the time of a finding's latest event has whole seconds
	m.run(saysIncomplete, "resync")
	m.run("", "dismiss", "segment-incomplete")
	if _, err := harness.Download(t.Context(), m.n, "optout"); err != nil {
		t.Error(err)
	}
}

func TestOlderDisksFromBeforeASplit(t *testing.T) {
	m := startMidway(t, expandedList, nil)
	disk := m.copyDisk()
	m.run("4 shards", "split", "4")
	m.load("optout", m.next, "--replace", "--wait-for-copy")
	m.startFrom(disk)
	m.run("equal", "resync")
	m.wantList("optout", m.next)
	m.run("", "empty", "other")
	m.wantList("other", nil)
	m.await(`NOT EXISTS (SELECT FROM headcount_cursor WHERE incarnation LIKE 'receipt %')`)
}

func TestHalfAnEmptyingAfterARestore(t *testing.T) {
	m := startMidway(t, expandedList, nil)
	empty := func() { m.run("", "empty", "optout") }
	m.stall(empty)
	m.restore(m.backup)
	m.run(saysIncomplete, "resync")
	m.wantIncomplete()
	empty()
	m.wantList("optout", nil)
}

func TestOlderDisksRepeatNoJob(t *testing.T) {
	m := startMidway(t, jobList, nil)
	m.stall(m.replace)
	disk := m.copyDisk()
	m.release()
	m.eraseOthers()
	m.wantList("optout", m.next)
	m.startFrom(disk)
	m.run("equal", "resync")
	m.wantList("optout", m.next)
}

// The second restore finds the job done, and its draft gone.
func TestARestoredJobUndoesNoErasure(t *testing.T) {
	m := startMidway(t, jobList, nil)
	m.stall(func() { m.load("optout", m.next[:len(m.next)-50], "--replace") })
	m.load("optout", m.next[len(m.next)-50:])
	m.run("wrote", "backup", "--to", m.backup)
	m.eraseOthers()
	for range 2 {
		m.restore(m.backup)
		m.run("equal", "resync")
		m.wantList("optout", m.next)
	}
	m.await(`NOT EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NOT NULL)`)
}

func TestASplitHoldsUpNoErasure(t *testing.T) {
	m := startMidway(t, jobList, nil)
	m.stall(func() { m.load("optout", m.next[:len(m.next)-50], "--replace") })
	m.load("optout", m.next[len(m.next)-50:])
	m.run("4 shards", "split", "4")
	m.eraseOthers()
	m.startFrom(m.n.Data)
	m.wantList("optout", m.next)
	m.await(fmt.Sprint(`(SELECT count(*) FROM users) = `, len(m.next)))
}

func TestRecoveryFromReplicasOnBothSidesOfAReplacement(t *testing.T) {
	m := startMidway(t, expandedList, nil)
	lagging := m.copyDisk()
	m.load("optout", m.next, "--replace", "--wait-for-copy")
	m.c.Kill(m.n)
	if err := os.RemoveAll(filepath.Join(m.n.Data, "groups", "shard-0")); err != nil {
		t.Fatal(err)
	}
	m.c.Offline(m.n, "recover", "--yes", "--with", lagging).Want(t, 0, "done")
	m.start()
	goOnWithoutResync(m.c)
	m.wantIncomplete()
	m.run("equal", "resync")
	m.wantList("optout", m.next)
}

func TestAGapTakesAPartOfTheNewList(t *testing.T) {
	m := startMidway(t, expandedList, map[string]string{"window_bytes_max": "0"})
	postgres.Execute(t, m.database, sqlKeepTables)
	m.load("own", m.next[:50], "--wait-for-copy")
	workload.VerifySettled(t, m.c.Nodes, true)
	postgres.Execute(t, m.database, sqlSetTablesBack)
	m.load("own", m.next[50:])
	m.run("", "replace", "optout", "own")
	m.run(saysIncomplete, "resync", "--force")
	m.wantIncomplete()
}
