package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// A fixture is what the program of a release has stored for a cluster of three nodes. [TestWriteFixture] writes it to
// testdata/releases/NUMBER.tar.zst. The archive has two states of that cluster:
//
//	stopped/   after a graceful shutdown, with everything copied to PostgreSQL
//	killed/    later, after SIGKILL, with writes in the outbox that PostgreSQL lacks
//
// Each has the data directories n1 to n3, and the files below. The nodes start at new addresses, as the manual allows.
const (
	stoppedState = "stopped"
	killedState  = "killed"

	dumpFile    = "database.sql"
	contentFile = "content.json" // a [fixtureContent]
	backupFile  = "backup"       // only of the killed cluster, and not of 0.1.0
)

func fixturePath(r release) string {
	return filepath.Join("testdata", "releases", string(r)+".tar.zst")
}

// fixtureContent is the plain model of a fixture. It follows from the requests that were sent, except for ImportState,
// History and Cursor, which are from the release. What a release could not store is empty.
type fixtureContent struct {
	At         int64 // Unix seconds, when the cluster had ended
	ShardCount int
	Members    map[string]map[string]int64 // expiries by title and ID, past ones too
	Gone       []string                    // IDs that have lost all their memberships

	Suppressed map[string]bool // by ID, whether for good
	Lifted     []string        // IDs that were suppressed
	Ordered    []string        // IDs that were removed from orderedTitle at removalOrder
	Uploads    []openUpload

	ImportState string // the state file of an interrupted import

	Audiences map[string]difference
	History   map[string][]historyPoint // by the path and query that gave it

	Watches   []string
	Cursor    string   // of the feed, from before the first event
	Events    []string // like "title ID entered"
	Delivered int      // how many of them the webhook has received

	Changed  map[string]string // settings, as headcount set has changed them
	Findings []finding.Code    // that wait to be dismissed
	Drained  string            // a node's ID
}

// openUpload will replace a segment with one user. Another was erased after it began.
type openUpload struct{ ID, Title, User, Erased string }

// difference is the audience "In AND NOT Out".
type difference struct{ In, Out string }

type historyPoint struct{ At, UsersCount int64 }

const (
	never = 253402300799 // the expiry of a permanent membership

	orderedTitle   = "ordered"
	removalOrder   = 1042
	protectedTitle = "protected"
)

// model returns the memberships.
func (c *fixtureContent) model() workload.Model {
	m := workload.Model{}
	for title, members := range c.Members {
		for id, expiry := range members {
			m.Write(workload.NewRecord(id, title, expiry))
		}
	}
	return m
}

// fixture is the cluster of a fixture, while it is written or after it was unpacked. Its writes also change its content.
type fixture struct {
	*harness.Cluster
	fixtureContent

	t        *testing.T
	release  release
	dir      string // with the files of its state
	database string
	program  string // of its nodes and commands
	webhook  *follow.Recorder
}

// newFixture has an empty database, and no nodes.
func newFixture(t *testing.T, r release) *fixture {
	t.Helper()
	f := &fixture{t: t, release: r, database: postgres.NewDatabase(t), program: harness.Program}
	s := harness.Settings{
		PostgresURL:  f.database,
		Postgres:     map[string]string{"window_bytes_max": "128KiB"}, // snapshots have the window
		TickSchedule: "@every 2s",
		Raft:         map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"},
	}
	switch {
	case r.since("0.5.0"):
		s.More = "write: {lifetime_max: 3653d, order_window: 7d}\n"
	case r.since("0.2.0"):
		s.More = "write: {lifetime_max: 3653d}\n"
	}
	if r.since("0.4.0") {
		f.webhook = follow.StartRecorder(t, "watched-snapshot", "watched-log")
		s.More += follow.Allowed + f.webhook.Section
	}
	f.Cluster = harness.NewCluster(t, 0, s)
	return f
}

// unpackFixture lays out a state of a fixture with its database, and starts no node.
func unpackFixture(t *testing.T, r release, state string) *fixture {
	t.Helper()
	f := newFixture(t, r)
	harness.Unpack(t, fixturePath(r), f.Dir, state)
	f.dir = filepath.Join(f.Dir, state)
	for range 3 {
		n := f.AddNode()
		n.Data = filepath.Join(f.dir, n.ID)
	}
	if err := json.Unmarshal([]byte(harness.ReadText(t, f.dir, contentFile)), &f.fixtureContent); err != nil {
		t.Fatal(err)
	}
	postgres.Load(t, f.database, harness.ReadText(t, f.dir, dumpFile))
	return f
}

// setClocksBack has the nodes and commands run just after the fixture was written, so that a test finds the same on any
// day. No expiry could do that: 0.1.0 allows 400 days, and an upload's lease one. program is from [harness.BuildWithClock].
func (f *fixture) setClocksBack(program string) {
	f.t.Helper()
	offset := time.Until(time.Unix(f.At, 0).Add(5 * time.Second))
	for _, n := range f.Nodes {
		f.GiveClock(n, program)
		harness.SetClock(f.t, n, offset)
	}
	f.program = f.Nodes[0].Program
}

func (f *fixture) stopRunning() {
	f.t.Helper()
	for _, n := range f.Running() {
		if err := n.Stop(); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fixture) emptyDirectories(nodes ...*harness.Node) {
	f.t.Helper()
	for _, n := range nodes {
		if err := os.RemoveAll(n.Data); err != nil {
			f.t.Fatal(err)
		}
	}
}

// run runs a command against the first node.
func (f *fixture) run(args ...string) harness.Result {
	f.t.Helper()
	return harness.CommandOf(f.t, f.program, append(args, "--url", f.Nodes[0].Base)...)
}

// offline runs a command on the data directory of a node.
func (f *fixture) offline(n *harness.Node, args ...string) harness.Result {
	f.t.Helper()
	return harness.CommandOf(f.t, f.program, append(args, "--config", f.WriteFile(f.Nodes), "--node", n.ID)...)
}

// send repeats a request until the first node accepts it, because a leader may be missing, and returns the reply's body.
func (f *fixture) send(method, path, body string) string {
	f.t.Helper()
	var got harness.Reply
	harness.Eventually(f.t, time.Minute, method+" "+path, func() (err error) {
		request := harness.Request{Method: method, URL: f.Nodes[0].Base + path, Body: []byte(body)}
		got, err = harness.SendWithin(f.t.Context(), 30*time.Second, request)
		if err == nil && got.Status >= 300 {
			return errors.New(got.String())
		}
		return err
	})
	return string(got.Body)
}

func recordOf(id, title string, expiry int64) string {
	return fmt.Sprintf(`{"ID":%q,"segment":%q,"expiredSegment":%d}`, id, title, expiry)
}

// inDays returns an expiry that is not the end of a bucket.
func (f *fixture) inDays(days int64) int64 { return f.At/60*60 + days*86400 + 7 }

// note adds a membership to the content.
func (f *fixture) note(title string, expiry int64, id string) {
	if f.Members[title] == nil {
		f.Members[title] = map[string]int64{}
	}
	if _, held := f.Members[title][id]; !held && slices.Contains(f.Watches, title) {
		f.Events = append(f.Events, title+" "+id+" entered")
	}
	f.Members[title][id] = max(f.Members[title][id], expiry)
}

func (f *fixture) put(title string, expiry int64, ids ...string) {
	f.t.Helper()
	var records []json.RawMessage
	for _, id := range ids {
		records = append(records, json.RawMessage(recordOf(id, title, expiry)))
		f.note(title, expiry, id)
	}
	body, err := json.Marshal(records)
	if err != nil {
		f.t.Fatal(err)
	}
	f.send(http.MethodPost, "/users", string(body))
}

func (f *fixture) remove(title, id string) {
	f.t.Helper()
	f.send(http.MethodDelete, "/users/"+id+"/segments/"+title, "")
	delete(f.Members[title], id)
	if slices.Contains(f.Watches, title) {
		f.Events = append(f.Events, title+" "+id+" left")
	}
}

// erase takes a user who is in no watched segment. query is "", or begins with a question mark.
func (f *fixture) erase(id, query string) {
	f.t.Helper()
	f.send(http.MethodDelete, "/users/"+id+query, "")
	for _, members := range f.Members {
		delete(members, id)
	}
	f.Gone = append(f.Gone, id)
}

// changeWatched gives three events in each watched segment.
func (f *fixture) changeWatched(round string) {
	f.t.Helper()
	for _, title := range f.Watches {
		f.put(title, never, "stays-"+round, "leaves-"+round)
		f.remove(title, "leaves-"+round)
	}
}

// postInOrder sends a change of orderedTitle with an order value.
func (f *fixture) postInOrder(id, change string, order int) string {
	f.t.Helper()
	return f.send(http.MethodPost, "/users?order_by=sequence", fmt.Sprintf(`{"ID":%q,"segment":%q,%s,"sequence":%d}`, id, orderedTitle, change, order))
}
