package systemtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

const savedTickSeconds = 2

var savedTitles = []string{"sports", "New York", `a,"b"`, "é/+", "users", "optout"}

// savedTrial is a cluster with plain sets beside it. This file changes both, and savedchecks_test.go compares them.
type savedTrial struct {
	*testing.T
	c      *harness.Cluster
	random *rand.Rand

	model     workload.Model
	audiences map[string]*modelAudience
	version   client.Version // of all writes
}

type modelAudience struct {
	plainAudience
	etag    string
	points  []client.SavedPoint // at the last comparison
	changes int                 // of the expression since then: 0 or 1
}

// After each event, every node agrees with plain sets on counts now and later, history, a user's audiences and member
// lists. There are more nodes than replicas.
func TestSavedAudiencesEqualPlainSets(t *testing.T) {
	harness.ParallelHeavy(t)
	seed := harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_CHAOS_SEED", 1)
	t.Logf("seed %d", seed)
	s := &savedTrial{T: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), model: workload.Model{}, audiences: map[string]*modelAudience{}}
	s.c = harness.NewCluster(t, 4, harness.Settings{
		PostgresURL: postgres.NewDatabase(t), BucketWidth: "1s", TickSchedule: fmt.Sprintf("@every %ds", savedTickSeconds),
		Cluster: map[string]string{"history_points": "1000"}, More: "http: {member_lists: true}\nwrite: {protected_segments: []}\n",
		Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"},
	})
	s.c.StartAll()
	s.c.WaitReady(s.c.Nodes...)
	for _, name := range []string{"reachable", "count", `50% "off"/ü?`, "sports"} {
		s.save(name, s.expression())
	}
	s.save("misspelled", plainAudience{"sports AND NOT optuot", []string{"sports", "optuot"}, func(in ...bool) bool { return in[0] && !in[1] }})
	s.write()
	s.compare()

	events := map[string]func(){
		"expiry": s.expire, "emptying": s.empty, "replacement": s.replace, "editing": s.edit,
		"split": s.split, "kill": s.killCounter, "downtime": s.killAll, "restore": s.restore,
	}
	order := slices.Sorted(maps.Keys(events))
	s.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for _, event := range append(order, "editing", "replacement") { // whatever came last, the cluster still takes changes
		t.Log(time.Now().Format(harness.TimeOfDay), event)
		s.write()
		events[event]()
		s.compare()
	}
	s.c.WantNothingRaisedByLists()
}

func (s *savedTrial) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// at returns a client that waits for one node however slow it is, so that no abandoned write is applied late.
func (s *savedTrial) at(n *harness.Node) *client.Client {
	c, err := client.New(client.Options{RetriesMax: 30, AttemptTimeout: 2 * time.Minute}, n.Base)
	s.must(err)
	s.Cleanup(c.Close)
	return c
}

func (s *savedTrial) anyNode() *client.Client {
	running := s.c.Running()
	return s.at(running[s.random.IntN(len(running))])
}

func (s *savedTrial) anyTitle() string { return savedTitles[s.random.IntN(len(savedTitles))] }

func (s *savedTrial) anyUser() string {
	return fmt.Sprint([]string{"u", "U ", `=é,"`, `0/\&`}[s.random.IntN(4)], s.random.IntN(100))
}

func (s *savedTrial) expression() plainAudience {
	a := []plainAudience{
		{text: "(%q OR %q) AND NOT %q", has: func(in ...bool) bool { return (in[0] || in[1]) && !in[2] }},
		{text: "%q OR %q AND %q", has: func(in ...bool) bool { return in[0] || in[1] && in[2] }},
		{text: "NOT (%q AND NOT %q) AND %q", has: func(in ...bool) bool { return (!in[0] || in[1]) && in[2] }},
	}[s.random.IntN(3)]
	for _, i := range s.random.Perm(len(savedTitles))[:3] {
		a.titles = append(a.titles, savedTitles[i])
	}
	a.text = fmt.Sprintf(a.text, a.titles[0], a.titles[1], a.titles[2])
	return a
}

func (s *savedTrial) save(name string, as plainAudience) {
	a := s.audiences[name]
	if a == nil {
		a = new(modelAudience)
	} else if a.text != as.text {
		a.changes++
	}
	saved, err := s.anyNode().SaveAudience(s.Context(), client.SavedAudience{Name: name, Expression: as.text, Description: s.anyUser(), ETag: a.etag})
	s.must(err)
	a.plainAudience, a.etag, s.audiences[name] = as, saved.ETag, a
}

// edit changes an expression and a description, and uses the name of a deleted audience again.
func (s *savedTrial) edit() {
	s.save("reachable", s.expression())
	s.save("sports", s.audiences["sports"].plainAudience)
	old := s.audiences["count"]
	s.must(s.anyNode().DeleteAudience(s.Context(), "count", old.etag))
	delete(s.audiences, "count")
	s.save("count", s.expression())
	h, err := s.anyNode().SavedHistory(s.Context(), "count", client.Linearizable(), client.To(old.points[len(old.points)-1].At-1))
	if err != nil || len(h.Points)+len(h.Gaps) > 0 {
		s.Fatalf("a new audience has the history of a deleted one: %+v, %v", h, err)
	}
}

func (s *savedTrial) wrote(w client.Written, err error) {
	s.Helper()
	s.must(err)
	s.version = s.version.Merge(w.Version)
}

// change puts and removes random memberships, about as many of each.
func (s *savedTrial) change(count int, expiry func() client.UnixSeconds) {
	var changes []client.Change
	for range count {
		key := workload.Membership{ID: s.anyUser(), Segment: s.anyTitle()}
		c := client.Change{Membership: client.Membership{ID: key.ID, Segment: key.Segment}, Remove: s.random.IntN(2) == 0}
		if c.Remove {
			delete(s.model, key)
		} else {
			c.Expiry = expiry()
			s.model.Write(workload.Record{Membership: key, Expiry: int64(c.Expiry)})
		}
		changes = append(changes, c)
	}
	result, err := s.anyNode().WriteAll(s.Context(), slices.Values(changes))
	if s.wrote(client.Written{Version: result.Version}, err); result.Rejected > 0 {
		s.Fatal(result.Rejections)
	}
}

// lasting returns an expiry after the end of the test.
func (s *savedTrial) lasting() client.UnixSeconds {
	if s.random.IntN(4) == 0 {
		return client.Never
	}
	return client.At(time.Now().AddDate(0, 0, 1+s.random.IntN(30)))
}

func (s *savedTrial) write() {
	s.change(1500, s.lasting)
	for range 3 {
		id := s.anyUser()
		s.wrote(s.anyNode().Erase(s.Context(), id))
		s.model.Forget(id)
	}
}

// expire leaves time for a pass before the expiry. The counts must then change without a write.
func (s *savedTrial) expire() {
	soon := client.At(time.Now()) + 4
	s.change(600, func() client.UnixSeconds { return soon })
	time.Sleep(time.Until((soon + 1).Time()))
}

func (s *savedTrial) empty() {
	title := s.audiences["reachable"].titles[2]
	s.wrote(s.anyNode().Empty(s.Context(), title))
	maps.DeleteFunc(s.model, func(key workload.Membership, _ int64) bool { return key.Segment == title })
}

func (s *savedTrial) replace() {
	title, with := s.audiences["reachable"].titles[0], s.audiences["reachable"].titles[1]
	s.wrote(s.anyNode().Replace(s.Context(), title, with))
	maps.DeleteFunc(s.model, func(key workload.Membership, _ int64) bool { return key.Segment == title })
	for key, expiry := range s.model {
		if key.Segment == with {
			delete(s.model, key)
			s.model[workload.Membership{ID: key.ID, Segment: title}] = expiry
		}
	}
}

// split does not wait for the moves that follow.
func (s *savedTrial) split() {
	beginSplit(s.T, s.c.Nodes[0], 4)
	s.write()
}

// killCounter kills the node that runs the passes, which misses writes and an edit.
func (s *savedTrial) killCounter() {
	harness.WaitPlaced(s.T, s.c.Nodes, s.c.Shards()) // just after a restore, one node is the only voter
	n := s.c.LeaderOf(0)
	s.c.Kill(n)
	s.write()
	s.edit()
	s.compare()
	s.c.Start(n)
	s.c.WaitReady(n)
}

// killAll keeps the cluster down from before one tick until the next, so the first must be left out.
func (s *savedTrial) killAll() {
	s.c.Kill(s.c.Nodes...)
	missed := s.audiences["sports"].points[0].At
	for missed <= client.At(time.Now())+1 {
		missed += savedTickSeconds
	}
	time.Sleep(time.Until((missed + savedTickSeconds).Time()))
	s.c.StartAll()
	s.c.WaitReady(s.c.Nodes...)
	h := s.historyUpTo(s.anyNode(), "sports", missed)
	if slices.Contains(h.Gaps, missed) || slices.ContainsFunc(h.Points, func(p client.SavedPoint) bool { return p.At == missed }) {
		s.Fatalf("the cluster was down at %d and at the next tick, but has made up for both: %+v", missed, h)
	}
}

func (s *savedTrial) restore() {
	file := filepath.Join(s.TempDir(), "backup")
	harness.WaitSaying(s.T, "wrote", "backup", "--url", s.c.Nodes[1].Base, "--to", file)
	s.c.Kill(s.c.Nodes...)
	s.c = harness.NewCluster(s.T, len(s.c.Nodes), s.c.Settings)
	s.c.Offline(s.c.Nodes[0], "restore", file).Want(s.T, 0, "done")
	s.c.StartAll()
	s.c.WaitReady(s.c.Nodes...)
	harness.WaitSaying(s.T, "is equal to PostgreSQL", "resync", "--url", s.c.Nodes[0].Base) // lists fail until then
}
