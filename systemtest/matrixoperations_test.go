package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"headcount/internal/failpoint"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// matrixOperation is something that a cluster does in several steps.
type matrixOperation struct {
	name     string
	nodes    int
	settings harness.Settings
	prepare  func(*trial) (begin func()) // begin does not wait for any step
	steps    []matrixStep
}

type matrixStep struct {
	step  failpoint.Step
	group string
	by    stepTaker
	about string // the follower that matters most
}

// stepTaker says which nodes of a group take a step.
type stepTaker int

const (
	theLeader    stepTaker = iota
	thatFollower           // whom the step is about
	eachReplica            // the fault comes when its victim is there
	leaderFirst            // the same, in a new group: its leader is who gets there first
)

// The first shard begins on n1, which leads it, n2 and n3. Of four nodes, n2, n3 and n4 have the second.
const (
	clusterGroup = "cluster"
	firstShard   = "shard-0"
	itsChild     = "shard-2"
)

var matrixOperations = []matrixOperation{
	{"split", 4, harness.Settings{Shards: 2}, (*trial).prepareSplit, []matrixStep{
		{failpoint.SplitDrafted, firstShard, eachReplica, "n3"},
		{failpoint.SplitDivided, firstShard, eachReplica, "n3"},
		{failpoint.SplitPrepared, firstShard, theLeader, "n3"},
		{failpoint.SplitNoted, firstShard, theLeader, "n3"},
		{failpoint.SplitBuilt, firstShard, eachReplica, "n3"},
		{failpoint.SplitSeeded, firstShard, eachReplica, "n3"},
		{failpoint.SplitApplied, firstShard, theLeader, "n3"},
		{failpoint.LogAppended, itsChild, leaderFirst, "n3"},
		{failpoint.SplitElected, itsChild, theLeader, "n3"},
		{failpoint.SplitFenced, itsChild, theLeader, "n3"},
	}},
	{"move", 4, harness.Settings{Shards: 2}, (*trial).prepareMove, []matrixStep{
		{failpoint.MovePlanned, clusterGroup, theLeader, "n4"},
		{failpoint.ServerAdded, firstShard, theLeader, "n4"},
		{failpoint.ServerChosen, firstShard, theLeader, "n2"},
		{failpoint.ServerPromoted, firstShard, theLeader, "n4"},
		{failpoint.ServerRemoved, firstShard, theLeader, "n1"},
		{failpoint.MoveFenced, firstShard, theLeader, "n4"},
		{failpoint.MoveClosed, firstShard, thatFollower, "n1"},
	}},
	{"replacement", 4, harness.Settings{Shards: 2}, (*trial).prepareReplacement, []matrixStep{
		{failpoint.ReplacementNoted, clusterGroup, theLeader, "n2"},
		{failpoint.ReplacementArrived, firstShard, theLeader, "n3"},
		{failpoint.ReplacementWritten, clusterGroup, theLeader, "n2"},
	}},
	{"heal", 4, harness.Settings{Shards: 2}, (*trial).prepareHealing, []matrixStep{
		{failpoint.HealFound, firstShard, thatFollower, "n3"},
		{failpoint.HealDemoted, firstShard, theLeader, "n3"},
		{failpoint.HealSetAside, firstShard, thatFollower, "n3"},
		{failpoint.ServerPromoted, firstShard, theLeader, "n3"},
	}},
	{"join", 3, harness.Settings{Shards: 2}, (*trial).prepareJoin, []matrixStep{
		{failpoint.JoinChecked, clusterGroup, theLeader, "n4"},
		{failpoint.JoinAdmitted, clusterGroup, theLeader, "n4"},
		{failpoint.ServerAdded, clusterGroup, theLeader, "n4"},
		{failpoint.ServerPromoted, clusterGroup, theLeader, "n4"},
		{failpoint.JoinFilled, clusterGroup, theLeader, "n4"},
	}},
	{"snapshot", 3, shortLogs, (*trial).prepareSnapshot, []matrixStep{
		{failpoint.SnapshotOpened, firstShard, theLeader, "n3"},
		{failpoint.SnapshotHalfSent, firstShard, theLeader, "n3"},
		{failpoint.SnapshotStored, firstShard, thatFollower, "n3"},
		{failpoint.SnapshotRestored, firstShard, thatFollower, "n3"},
		{failpoint.LogAppended, firstShard, thatFollower, "n3"},
	}},
}

// shortLogs has Raft cut its log early, and say so.
var shortLogs = harness.Settings{Shards: 1, LogLevel: "debug", Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}}

// ask posts a request in the background. It repeats one only if it was not applied: a cluster must finish what it
// has begun without a client's help.
func (r *trial) ask(path, body string) {
	post := harness.Request{Method: http.MethodPost, URL: r.ByID("n3").Base + path, Body: []byte(body)}
	r.clients.Go(func() {
		for ; ; time.Sleep(harness.PollEvery) {
			got, err := harness.SendWithin(r.t.Context(), time.Minute, post)
			if err != nil {
				return
			}
			if r.t.Logf("POST %s: %v", path, got); got.Status != http.StatusServiceUnavailable {
				return
			}
		}
	})
}

// fill gives a segment so many users, by one request.
func (r *trial) fill(segment string, users int) {
	records := make([]map[string]any, users)
	for i := range records {
		records[i] = workload.RecordJSON(workload.Lasting(fmt.Sprint(segment, i), segment))
	}
	body, err := json.Marshal(records)
	if err != nil {
		r.t.Fatal(err)
	}
	harness.Eventually(r.t, time.Minute, "filling "+segment, func() error {
		got, err := harness.SendWithin(r.t.Context(), time.Minute, harness.Request{
			Method: http.MethodPost, URL: r.Nodes[0].Base + "/users", ContentType: "application/json", Body: body,
		})
		if err == nil && got.Status != http.StatusOK {
			err = errors.New(got.String())
		}
		return err
	})
}

// counting says which nodes count another number of users in a segment.
func (r *trial) counting(segment string, users int64) error {
	return harness.OnEach(r.Nodes, func(n *harness.Node) error {
		got, err := harness.GetCount(r.t.Context(), n.Base, segment)
		if err == nil && got != users {
			err = fmt.Errorf("%s has %d users, want %d", segment, got, users)
		}
		return err
	})
}

func (r *trial) prepareSplit() func() {
	r.shardsAfter++
	return func() { r.ask("/cluster/split", fmt.Sprintf(`{"shards":%d}`, r.shardsAfter)) }
}

// prepareMove has the first shard's leader leave, so that its leadership goes to n2 and its replica to n4.
func (r *trial) prepareMove() func() {
	r.leaving = r.ByID("n1")
	return func() { r.ask("/cluster/leave", `{"id":"n1"}`) }
}

// prepareReplacement also has readers, who must see the old list or the new one and nothing between.
func (r *trial) prepareReplacement() func() {
	const list, draft, before, after = workload.Unmodelled + "list", workload.Unmodelled + "draft", 100, 1000
	r.fill(list, before)
	r.fill(draft, after)
	harness.WaitConverging(r.t, "all nodes having the list", func() error { return r.counting(list, before) })
	for _, n := range r.Nodes {
		r.clients.Go(func() {
			for ctx := r.t.Context(); ctx.Err() == nil; time.Sleep(harness.PollEvery) {
				if got, err := harness.GetCount(ctx, n.Base, list); err == nil && got != before && got != after {
					r.t.Errorf("%s counts %d in the list, want %d or %d", n.ID, got, before, after)
					return
				}
			}
		})
	}
	r.finished = func() error { return errors.Join(r.counting(list, after), r.counting(draft, 0)) }
	return func() { r.ask("/segments/"+list+"/replace", fmt.Sprintf(`{"with":%q}`, draft)) }
}

// prepareHealing destroys n3's log of the first shard.
func (r *trial) prepareHealing() func() {
	n := r.ByID("n3")
	if err := errors.Join(n.Stop(), os.Truncate(harness.LastFile(n.Data, "groups", firstShard, "wal", "0*.wal"), 0)); err != nil {
		r.t.Fatal(err)
	}
	if r.step != failpoint.ServerPromoted { // by then it is whole
		r.damaged = n
	}
	return func() { r.Start(n) }
}

func (r *trial) prepareJoin() func() {
	contact := harness.AllBut(r.Nodes, r.leaderIn(clusterGroup))[0] // which no fault takes away
	r.joining = r.addNode()
	r.arguments = map[*harness.Node][]string{r.joining: {"--join", contact.Peer}}
	r.counts.Watch(r.joining)
	return func() { r.Start(r.joining, r.arguments[r.joining]...) }
}

// prepareSnapshot keeps n3 away until no log reaches back to where it was.
func (r *trial) prepareSnapshot() func() {
	// Half of the snapshot is more than Raft buffers before it sends.
	const ballast, users = workload.Unmodelled + "ballast", 60_000
	t, away := r.t, r.ByID("n3")
	r.Kill(away)
	r.load.Reach(r.load.Acknowledged() + 100) // by then the others have applied all that it has
	reached := indexes(t, r.Nodes[0])[0]
	harness.WaitConverging(t, "more entries than any log keeps behind a snapshot", func() error {
		if index := indexes(t, r.Nodes[0])[0]; index < reached+70 {
			return fmt.Errorf("%d entries", index-reached)
		}
		return nil
	})
	r.fill(ballast, users)
	harness.WaitConverging(t, "the logs being cut", func() error {
		for _, n := range r.Running() {
			if first := firstKept(t, n, 0); first <= reached {
				return fmt.Errorf("%s keeps its log from index %d", n.ID, first)
			}
		}
		return nil
	})
	r.finished = func() error { return r.counting(ballast, users) }
	return func() { r.Start(away) }
}
