package systemtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

func TestJoinByFlag(t *testing.T) {
	harness.ParallelLight(t)
	testJoinAndLeave(t, func(c *harness.Cluster, fourth *harness.Node) {
		c.Start(fourth, "--join", c.Nodes[1].Peer)
	})
}

// It runs alone, because it bounds how long a write waits.
func TestJoinByRequest(t *testing.T) {
	testJoinAndLeave(t, func(c *harness.Cluster, fourth *harness.Node) {
		c.Start(fourth)
		harness.Eventually(t, 20*time.Second, "the join of n4", func() error {
			got := change(t, c.Nodes[2], "join", map[string]string{"id": fourth.ID, "address": fourth.Peer})
			if got.Status >= 300 {
				return errors.New(got.String())
			}
			return nil
		})
	}).MustNotWait(t, writesGoOn)
}

// testJoinAndLeave takes a fourth node in and out under a light load, and returns what came of that.
func testJoinAndLeave(t *testing.T, join func(*harness.Cluster, *harness.Node)) workload.Result {
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	founders := c.Nodes
	light := workload.Start(t, harness.Bases(founders), workload.Light(t))
	light.Reach(light.Percent(20))

	fourth := c.AddNode()
	join(c, fourth)
	c.WaitReady(fourth)
	waitFullReplica(t, fourth)
	light.Reach(light.Percent(80)) // some of it with four
	result := light.Finish()
	workload.Verify(t, c.Nodes, result.Model, 60, database)

	for i := range 20 { // the new node takes writes
		r := workload.NewRecord(fmt.Sprintf("four-%d", i), workload.Segments[0], time.Now().Add(time.Hour).Unix())
		workload.MustWrite(t, fourth, r)
		result.Model.Write(r)
	}
	workload.Verify(t, c.Nodes, result.Model, 60, database)

	if got := change(t, founders[0], "leave", map[string]string{"id": fourth.ID}); got.Status >= 300 {
		t.Fatalf("the leave of n4: %v", got)
	}
	waitGone(t, founders, fourth.ID)
	waitServesNothing(t, fourth)
	for i := range 20 {
		r := workload.NewRecord(fmt.Sprintf("three-%d", i), workload.Segments[0], time.Now().Add(time.Hour).Unix())
		workload.MustWrite(t, founders[i%3], r)
		result.Model.Write(r)
	}
	workload.Verify(t, founders, result.Model, 60, database)
	return result
}

// change posts to /cluster/join or /cluster/leave. A change waits for a node to
// catch up, so it is given longer than a write.
func change(t testing.TB, at *harness.Node, what string, body map[string]string) harness.Reply {
	t.Helper()
	raw, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	got, err := harness.SendWithin(context.Background(), 40*time.Second, harness.Request{
		Method: http.MethodPost, URL: at.Base + "/cluster/" + what, ContentType: "application/json", Body: raw,
	})
	if err != nil {
		t.Fatalf("POST /cluster/%s %s: %v", what, raw, err)
	}
	t.Logf("POST /cluster/%s %s: %v", what, raw, got)
	return got
}

// waitFullReplica waits until a node is a member and votes in the shards that it was given, by its own account.
func waitFullReplica(t *testing.T, n *harness.Node) {
	t.Helper()
	harness.Eventually(t, 40*time.Second, n.ID+" becoming a full replica", func() error {
		view, err := harness.GetCluster(context.Background(), n.Base)
		if err != nil {
			return err
		}
		if len(view.Shards) == 0 {
			return errors.New("it lists no shard")
		}
		for _, listed := range view.Nodes {
			if listed.ID == n.ID && listed.State != "member" {
				return errors.New("it is " + listed.State)
			}
		}
		for i, shard := range view.Shards {
			replica, _ := view.Own(i)
			if slices.Contains(shard.Voters, n.ID) && replica.Role != "follower" && replica.Role != "leader" {
				return fmt.Errorf("in shard %d it is %q", shard.Shard, replica.Role)
			}
		}
		return nil
	})
}

// waitGone waits until no other node lists the node any more, as a member or as
// the leader of anything.
func waitGone(t *testing.T, others []*harness.Node, id string) {
	t.Helper()
	harness.Eventually(t, 40*time.Second, id+" leaving", func() error {
		for _, n := range others {
			view, err := harness.GetCluster(context.Background(), n.Base)
			if err != nil {
				return err
			}
			if view.Lists(id) {
				return fmt.Errorf("%s still lists it", n.ID)
			}
			for _, shard := range view.Shards {
				if shard.Leader == id {
					return fmt.Errorf("%s still names it leader of shard %d", n.ID, shard.Shard)
				}
			}
		}
		return nil
	})
}

// waitServesNothing waits until a node that has left answers neither reads nor
// writes: what it holds grows old.
func waitServesNothing(t *testing.T, n *harness.Node) {
	t.Helper()
	post := harness.Request{
		Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/json",
		Body: []byte(`{"ID":"late","segment":"late"}`),
	}
	for _, r := range []harness.Request{{Method: http.MethodGet, URL: n.Base + "/segments/count"}, post} {
		harness.Eventually(t, 10*time.Second, n.ID+" serving nothing", func() error {
			got, err := harness.Send(context.Background(), r)
			if err != nil {
				return err
			}
			if got.Status != http.StatusServiceUnavailable {
				return fmt.Errorf("%s %s: %v, want 503", r.Method, r.URL, got)
			}
			return isProblem(got)
		})
	}
}

func TestJoinAndLeaveRefused(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	nobody := harness.Loopback(harness.FreePorts(t, 1))

	wantRefusal(t, c.Nodes[0], "join", map[string]string{"id": "n9", "address": nobody})
	wantRefusal(t, c.Nodes[0], "join", map[string]string{"id": "n9", "address": "no address"})
	wantRefusal(t, c.Nodes[0], "join", map[string]string{"id": "n9", "address": strings.TrimPrefix(c.Nodes[1].Base, "http://")})
	wantRefusal(t, c.Nodes[1], "join", map[string]string{"id": "n2", "address": nobody})
	wantRefusal(t, c.Nodes[1], "join", map[string]string{"id": "", "address": nobody})
	wantImpostorRefused(t, c)
	wantRefusal(t, c.Nodes[0], "join", map[string]string{"id": "n9", "address": c.Nodes[2].Peer})
	for _, n := range c.Nodes {
		if got := change(t, n, "leave", map[string]string{"id": "n9"}); got.Status != http.StatusNotFound || isProblem(got) != nil {
			t.Errorf("leave of an unknown node by way of %s: %v, want 404", n.ID, got)
		}
		if got := change(t, n, "join", map[string]string{"id": "n 9", "address": nobody}); got.Status != http.StatusBadRequest || isProblem(got) != nil {
			t.Errorf("join under an ID that no node can have by way of %s: %v, want 400", n.ID, got)
		}
	}
	wantRefusal(t, c.Nodes[2], "leave", map[string]string{"id": ""})

	// Two of three are a majority; one of the two left by a leave would not be. The
	// refusal must not wait until gossip has noticed the death.
	c.Kill(c.Nodes[2])
	wantRefusal(t, c.Nodes[0], "leave", map[string]string{"id": "n2"})
	workload.MustWriteEventually(t, c.Nodes[0], workload.NewRecord("u1", "s", time.Now().Add(time.Hour).Unix()))
	for _, n := range c.Nodes[:2] {
		view, err := harness.GetCluster(context.Background(), n.Base)
		if err != nil {
			t.Fatal(err)
		}
		if len(view.Nodes) != 3 {
			t.Errorf("%s lists %d nodes after refusals only, want 3", n.ID, len(view.Nodes))
		}
		for _, listed := range view.Nodes {
			if listed.State == "leaving" {
				t.Errorf("%s lists %s as %q after refusals only", n.ID, listed.ID, listed.State)
			}
		}
	}
}

// wantImpostorRefused tries to join a new process that calls itself n2.
func wantImpostorRefused(t *testing.T, c *harness.Cluster) {
	t.Helper()
	other := harness.NewCluster(t, 3, harness.Settings{}) // never born: one of its nodes runs
	impostor := other.Nodes[1]
	other.Start(impostor)
	harness.Eventually(t, 10*time.Second, "the second n2 listening", func() error {
		got, err := harness.Send(context.Background(), harness.Request{Method: http.MethodGet, URL: impostor.Base + "/healthz"})
		if err != nil {
			return err
		}
		if got.Status != http.StatusOK {
			return errors.New(got.String())
		}
		return nil
	})
	wantRefusal(t, c.Nodes[0], "join", map[string]string{"id": impostor.ID, "address": impostor.Peer})
	if harness.Ready(impostor) == nil {
		t.Error("a second n2 became ready")
	}
}

// wantRefusal wants a problem reply that says what to change.
func wantRefusal(t *testing.T, at *harness.Node, what string, body map[string]string) {
	t.Helper()
	got := change(t, at, what, body)
	if got.Status != http.StatusServiceUnavailable && (got.Status < 400 || got.Status > 499) {
		t.Errorf("%s %v: %v, want a refusal (4xx or 503)", what, body, got)
	}
	if err := isProblem(got); err != nil {
		t.Errorf("%s %v: %v", what, body, err)
	}
}

// isProblem says how a reply differs from a problem reply with a useful detail.
func isProblem(got harness.Reply) error {
	if kind := got.Header.Get("Content-Type"); !strings.HasPrefix(kind, "application/problem+json") {
		return fmt.Errorf("the content type of %v is %q, want application/problem+json", got, kind)
	}
	var problem struct {
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}
	if err := json.Unmarshal(got.Body, &problem); err != nil {
		return fmt.Errorf("%w in %v", err, got)
	}
	if len(problem.Detail) < 10 {
		return fmt.Errorf("the detail %q of %v says too little", problem.Detail, got)
	}
	if problem.Status != 0 && problem.Status != got.Status {
		return fmt.Errorf("the problem names status %d in %v", problem.Status, got)
	}
	return nil
}

// A node that lost its disk has forgotten its votes: under its old ID it could
// help elect a leader that misses acknowledged writes. It must stay out.
func TestWipedNodeStaysOut(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	load := workload.Start(t, harness.Bases(c.Nodes[:2]), workload.Light(t))
	load.Reach(load.Percent(30))
	wiped := c.Nodes[2]
	if err := wiped.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(wiped.Data); err != nil {
		t.Fatal(err)
	}
	logged, err := os.ReadFile(wiped.Log)
	if err != nil {
		t.Fatal(err)
	}
	c.Start(wiped)

	watched := time.Now().Add(8 * time.Second)
	for time.Now().Before(watched) && wiped.Process.Running() {
		if err := harness.Ready(wiped); err == nil {
			t.Fatal("a node with an empty disk became ready under the ID of a member")
		}
		time.Sleep(100 * time.Millisecond)
	}
	log, err := os.ReadFile(wiped.Log)
	if err != nil {
		t.Fatal(err)
	}
	since := strings.ToLower(string(log[len(logged):]))
	if !strings.Contains(since, "refus") && !strings.Contains(since, "empty") && !strings.Contains(since, "wiped") && !strings.Contains(since, "lost") {
		t.Errorf("its log does not say why it stays out:\n%s", harness.LastLines([]byte(since), 20))
	}
	wiped.Process.Kill()

	result := load.Finish()
	workload.Verify(t, c.Nodes[:2], result.Model, 60, "")
}

// A node that was removed while it hung is told by nobody's log: it must find out, and serve no
// counts of long ago. Nor may it come back with them.
func TestRemovedWhilePaused(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	hung, others := c.Nodes[2], c.Nodes[:2]
	c.Pause(hung)
	if got := change(t, others[0], "leave", map[string]string{"id": hung.ID}); got.Status >= 300 {
		t.Fatalf("the leave of %s: %v", hung.ID, got)
	}
	waitGone(t, others, hung.ID)
	c.Resume(hung)
	waitServesNothing(t, hung)
	if err := harness.Ready(hung); err == nil {
		t.Error("a node that has left says that it is ready")
	}
	wantRefusal(t, others[0], "join", map[string]string{"id": hung.ID, "address": hung.Peer})
}
