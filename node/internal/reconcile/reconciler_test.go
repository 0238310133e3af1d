package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/node/internal/fitness"
)

// stuck is a group of n1 and n2 in which no transfer succeeds, although all have caught up.
type stuck struct {
	Group
	attempts []time.Duration
	began    time.Time
}

func (*stuck) Name() string                        { return "g" }
func (*stuck) CommitIndex() uint64                 { return 1 }
func (*stuck) LeaderFor() time.Duration            { return time.Hour }
func (*stuck) Servers() []raft.Server              { return []raft.Server{{ID: "n1"}, {ID: "n2"}} }
func (*stuck) IsMember(string) bool                { return true }
func (*stuck) Follows(string, string, uint64) bool { return true }
func (*stuck) Kept(string, string) uint64          { return 0 }
func (*stuck) Grade(string) fitness.Grade          { return fitness.Fit }

func (s *stuck) TransferLeadership(context.Context, string) error {
	s.attempts = append(s.attempts, time.Since(s.began)/time.Second)
	return errors.New("no answer")
}

func TestFailedTransfersBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &stuck{began: time.Now()}
		r := New(g, "n1", g, slog.New(slog.DiscardHandler))
		for ; time.Since(g.began) < 7*time.Minute; time.Sleep(Every) {
			r.Step(t.Context(), Want{Voters: []string{"n2", "n1"}, Preferred: "n2"})
		}
		if want := []time.Duration{0, 4, 12, 28, 60, 124, 244, 364}; !slices.Equal(g.attempts, want) {
			t.Errorf("attempts after %d seconds, want %d", g.attempts, want)
		}
	})
}
