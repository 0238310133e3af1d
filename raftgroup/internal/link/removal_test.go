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
	must(t, rafttest.Within(t, 5*time.Second, "sending an old configuration", func() error {
		return leader.transport.awaitRemoval("n2", &raft.AppendEntriesRequest{Term: leader.CurrentTerm(), Entries: []*raft.Log{old}})
	}))
}
