package node

import (
	"testing"
	"time"

	"headcount/cluster"
	"headcount/internal/wire"
	"headcount/node/internal/shards"
)

func setPurgeWithin(t *testing.T, n *Node, seconds int64) {
	t.Helper()
	if err := n.topology.Set(t.Context(), cluster.Setting{Key: "cluster.purge_within", In: cluster.Settings{PurgeWithinSeconds: seconds}}); err != nil {
		t.Fatal(err)
	}
}

// A replica that starts in an old cluster begins a purge, which by default gives followers a quarter of an hour.
func TestAShorterDeadlineEndsThePurgesWait(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	c.startAll()
	if _, _, err := c.nodes["n1"].Write(put("ann", "s", nextWeek)); err != nil {
		t.Fatal(err)
	}
	change := func(edit func(*cluster.State)) { // in a document that is ahead of the log, as another node's may be
		keeper := c.nodes["n1"].document
		document := *keeper.Stored()
		document.Revision += 1000
		edit(&document)
		if err := keeper.Take(&document); err != nil {
			t.Fatal(err)
		}
	}
	change(func(s *cluster.State) {
		s.Birth = new(*s.Birth)
		s.Birth.At -= cluster.PurgeWithinDefault
	})
	c.stop("n1")
	c.startAll()
	c.awaitLogged("a purge begins", 1)
	change(func(s *cluster.State) { s.Settings.PurgeWithinSeconds = 10 })
	c.awaitLogged("files purged of old user IDs", 1)
}

// A backup holds the outbox as it was, for as long as somebody reads it.
func TestABackupWithUserIDsEndsBeforeTheDeadline(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	c.startAll()
	n := c.nodes["n1"]
	shard := n.shards.Core().Shards[0]
	freeze := func() {
		t.Helper()
		if err := shard.Frozen.Take(shard.Serving(), "slow"); err != nil {
			t.Fatal(err)
		}
	}
	keep := func() error {
		_, err := n.shards.AnswerFrozen(t.Context(), wire.AppendText(wire.Append(nil, 0, shards.FrozenKeep), "slow"))
		return err
	}
	setPurgeWithin(t, n, 1)
	freeze()
	for deadline := time.Now().Add(2 * shard.Serving().CopyMax()); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if err := keep(); err != nil {
			t.Fatalf("a backup without IDs has a deadline: %v", err)
		}
	}

	setPurgeWithin(t, n, cluster.PurgeWithinDefault)
	if _, _, err := n.Write(put("ann", "s", nextWeek)); err != nil {
		t.Fatal(err)
	}
	freeze()
	err := keep()
	if err != nil {
		t.Fatal(err)
	}
	setPurgeWithin(t, n, 1)
	eventually(t, "the backup is given up", func() bool {
		err = keep()
		return err == shards.ErrGivenUp
	}, func() any { return err })
}
