//go:build linux

package workload

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// shortLoad is enough to meet every operation and fault of the mix.
func shortLoad() Options {
	return Options{Writers: 8, Writes: 6000, PerSecond: 20_000, BucketSeconds: 60, Seed: 1}
}

func TestHarnessModelIsTheTruthDespiteFaults(t *testing.T) {
	y, urls := startToy(t, 10)
	result := Start(t, urls, shortLoad()).Finish()
	y.late.Wait()
	if result.Unknowns == 0 || result.Repeats == 0 {
		t.Fatalf("the toy's faults were not met: %d unknown, %d not applied", result.Unknowns, result.Repeats)
	}
	if result.Mismatches > 0 {
		t.Errorf("%d odd statuses: %s", result.Mismatches, result.FirstOdd)
	}
	y.mu.Lock()
	err := SameMap(y.mu.held, result.Model)
	y.mu.Unlock()
	if err != nil {
		t.Error(err)
	}
	face := &harness.Node{ID: "toy", Base: urls[1]}
	if err := CompareCounts(face, result.Model); err != nil {
		t.Error(err)
	}
	if err := compareUsers(face, SampleUsers(result.Model, usersSampled), result.Model, 60); err != nil {
		t.Error(err)
	}
}

func TestHarnessMixHoldsEveryOperation(t *testing.T) {
	_, urls := startToy(t, 0)
	load := Start(t, urls, shortLoad())
	result := load.Finish()
	met := map[string]int{}
	now := time.Now().Unix()
	for key, expiry := range result.Model {
		if expiry <= now {
			met["past"]++
		}
		if len(key.ID) == 128 {
			met["longest ID"]++
		}
		if strings.Contains(key.ID, "/") {
			met["ID to escape"]++
		}
	}
	for _, w := range load.writers {
		for _, id := range w.users {
			kept := false
			for _, segment := range Segments {
				_, held := w.model[Membership{id, segment}]
				kept = kept || held
			}
			if !kept {
				met["deleted user"]++
			}
		}
	}
	for _, kind := range []string{"past", "longest ID", "ID to escape", "deleted user"} {
		if met[kind] == 0 {
			t.Errorf("6000 writes hold no %s", kind)
		}
	}
}

func TestHarnessMixOutlastsALongRun(t *testing.T) {
	w := newWriter(&Load{nodes: []string{"unused"}, options: Options{Seed: 1}}, 0)
	began := time.Now()
	for range 2000 {
		w.model.Write(w.record())
	}
	if now, later := w.model.Counts(began), w.model.Counts(began.AddDate(0, 0, 7)); !slices.Equal(now, later) {
		t.Errorf("the counts are %v, and a week later %v", now, later)
	}
}

func TestHarnessSeesALostWrite(t *testing.T) {
	y, urls := startToy(t, 0)
	lost := map[Membership]bool{} // a few: the mix may delete one later
	y.lose = func(r Record) bool {
		if len(lost) < 5 && r.Expiry > time.Now().Unix() && y.mu.held[r.Membership] == 0 {
			lost[r.Membership] = true
		}
		return lost[r.Membership]
	}
	result := Start(t, urls, shortLoad()).Finish()
	face := &harness.Node{ID: "toy", Base: urls[0]}
	if CompareCounts(face, result.Model) == nil {
		t.Error("the counts are short of lost writes, and it went unseen")
	}
	var users []string
	for key := range lost {
		users = append(users, key.ID)
	}
	if compareUsers(face, users, result.Model, 60) == nil {
		t.Error("users miss memberships, and it went unseen")
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	if SameMap(y.mu.held, result.Model) == nil {
		t.Error("the table misses rows, and it went unseen")
	}
}

func TestHarnessComparesReplicas(t *testing.T) {
	view := func(id string, index uint64, digest string, outbox int64) harness.ClusterView {
		var v harness.ClusterView
		v.AnsweredBy = id
		v.Shards = append(v.Shards, harness.ShardView{OutboxRows: outbox, Replicas: []harness.ReplicaView{
			{Node: "other", Role: "leader", Index: 99, Digest: "zz"},
			{Node: id, Role: "follower", Index: index, Digest: digest},
		}})
		return v
	}
	tests := []struct {
		name                      string
		a, b                      harness.ClusterView
		wantUnsettled, wantBroken bool
	}{
		{"equal", view("n1", 7, "aa", 0), view("n2", 7, "aa", 0), false, false},
		{"behind", view("n1", 7, "aa", 0), view("n2", 6, "bb", 0), true, false},
		{"rows waiting", view("n1", 7, "aa", 0), view("n2", 7, "aa", 3), true, false},
		{"diverged", view("n1", 7, "aa", 0), view("n2", 7, "bb", 0), false, true},
		{"no digest", view("n1", 7, "aa", 0), view("n2", 7, "", 0), true, false},
		{"no shard", view("n1", 7, "aa", 0), harness.ClusterView{AnsweredBy: "n2"}, true, false},
	}
	for _, test := range tests {
		unsettled, broken := compareReplicas([]harness.ClusterView{test.a, test.b}, true)
		if (unsettled != nil) != test.wantUnsettled || (broken != nil) != test.wantBroken {
			t.Errorf("%s: unsettled %v, broken %v", test.name, unsettled, broken)
		}
	}
}

func TestHarnessModelRules(t *testing.T) {
	now := time.Unix(1_000_000_020, 0) // a bucket of 60 s ends here
	m := Model{}
	steps := []struct {
		ahead int64
		want  string
	}{
		{-10, "expired"},
		{100, "created"},
		{100, "unchanged"},
		{120, "unchanged"},
		{121, "renewed"},
		{50, "unchanged"},
		{600, "renewed"},
	}
	for _, step := range steps {
		r := Record{Membership{"u", "s"}, now.Unix() + step.ahead}
		if got := m.status(r, now, 60); got != step.want {
			t.Errorf("a write %d s ahead is %s, want %s", step.ahead, got, step.want)
		}
		m.Write(r)
	}
	if got := m[Membership{"u", "s"}]; got != now.Unix()+600 {
		t.Errorf("the expiry is %d, want the latest", got)
	}
}
