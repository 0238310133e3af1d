package node

import (
	"fmt"
	"testing"
)

func TestDeprecatedFailureOutcome(t *testing.T) {
	for _, c := range []struct {
		err    error
		want   Outcome
		number uint8 // that the outcome was released with
	}{
		{&NotApplied{Reason: "no leader"}, OutcomeNotApplied, 100},
		{&Unknown{Reason: "timed out"}, OutcomeUnknown, 101},
		{&NotApplied{OutboxFull: true}, OutcomeOutboxFull, 102},
	} {
		if got := FailureOutcome(fmt.Errorf("writing: %w", c.err)); got != c.want || uint8(got) != c.number {
			t.Errorf("%#v is outcome %d, want %d", c.err, got, c.number)
		}
	}
}

// The kinds are what raft.log_store in cluster.yml may say.
func TestDeprecatedRaftOptions(t *testing.T) {
	for kind, want := range map[LogStoreKind]string{LogInBolt: "bolt", LogInWAL: "wal"} {
		if o := (Options{Raft: RaftOptions{LogStore: kind}}); string(o.Raft.LogStore) != want {
			t.Errorf("the log store is %q, want %q", o.Raft.LogStore, want)
		}
	}
}

func TestDeprecatedLeaderships(t *testing.T) {
	c := newTestCluster(t, 1, 2)
	c.startAll()
	n := c.nodes["n1"]
	eventually(t, "it leads all", func() bool { return n.Leaderships() == "cluster,shard-0,shard-1" }, func() any { return n.Leaderships() })
}
