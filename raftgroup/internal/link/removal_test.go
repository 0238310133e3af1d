package link

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

// A leader that has restarted does not know what is committed, and the receiver may have become a voter since.
func TestAConfigurationOfAnEarlierTermIsNotHeldBack(t *testing.T) {
	t.Parallel()
	leader := startReplicas(t, "n1").all[0]
	old := &raft.Log{Type: raft.LogConfiguration, Index: leader.CommitIndex() + 100, Term: leader.CurrentTerm() - 1, Data: raft.EncodeConfiguration(configurationOf("n1"))}
	must(t, rafttest.Within(t, time.Minute, "sending an old configuration", func() error {
		return leader.transport.awaitRemoval("n2", &raft.AppendEntriesRequest{Term: leader.CurrentTerm(), Entries: []*raft.Log{old}})
	}))
}

func TestARemovalIsHeldBackUntilItIsCommitted(t *testing.T) {
	t.Parallel()
	leader := startReplicas(t, "n1").all[0]
	must(t, leader.Barrier(0).Error())
	removal := &raft.Log{Type: raft.LogConfiguration, Index: leader.CommitIndex() + 1, Term: leader.CurrentTerm(), Data: raft.EncodeConfiguration(configurationOf("n1"))}
	committed := make(chan uint64, 1) // when it is let go
	go func() {
		if err := leader.transport.awaitRemoval("n2", &raft.AppendEntriesRequest{Term: removal.Term, Entries: []*raft.Log{removal}}); err != nil {
			t.Error(err)
		}
		committed <- leader.CommitIndex()
	}()
	time.Sleep(3 * commitCheckEvery) // so that a removal which is not held back would show
	must(t, leader.Barrier(0).Error())
	if index := <-committed; index < removal.Index {
		t.Errorf("the removal at %d was sent when only %d was committed", removal.Index, index)
	}
}
