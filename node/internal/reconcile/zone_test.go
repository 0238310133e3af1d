package reconcile

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/node/internal/fitness"
)

// zoned is a real Raft group as n1 leads it. n3 and n4 share a zone, which fails as soon as a promotion is committed.
type zoned struct {
	Group
	raft  *raft.Raft
	links *raft.InmemTransport
	heard uint64 // the index that all have reported
}

func (*zoned) Name() string                             { return "g" }
func (*zoned) LeaderFor() time.Duration                 { return time.Hour }
func (*zoned) IsMember(string) bool                     { return true }
func (*zoned) Kept(string, string) uint64               { return 0 }
func (*zoned) Grade(string) fitness.Grade               { return fitness.Fit }
func (z *zoned) CommitIndex() uint64                    { return z.raft.CommitIndex() }
func (z *zoned) Servers() []raft.Server                 { return z.raft.GetConfiguration().Configuration().Servers }
func (z *zoned) Follows(_, _ string, entry uint64) bool { return z.heard >= entry }

func (z *zoned) AddVoter(_ context.Context, id string) error {
	defer z.links.Disconnect("n3")
	defer z.links.Disconnect("n4")
	return z.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error()
}

func (z *zoned) RemoveServer(_ context.Context, id string) error {
	return z.raft.RemoveServer(raft.ServerID(id), 0, 0).Error()
}

func startZoned(t *testing.T) *zoned {
	var z zoned
	servers := []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4", Suffrage: raft.Nonvoter}}
	for i, s := range servers {
		servers[i].Address = raft.ServerAddress(s.ID)
	}
	for _, s := range servers {
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.Logger = s.ID, hclog.NewNullLogger()
		_, links := raft.NewInmemTransport(s.Address)
		r, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), links)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Shutdown().Error() })
		if z.raft == nil {
			z.raft, z.links = r, links
		}
		z.links.Connect(s.Address, links)
	}
	if err := z.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		t.Fatal(err)
	}
	<-z.raft.LeaderCh()
	if err := z.raft.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	z.heard = z.CommitIndex()
	return &z
}

func TestShardOutlivesAZoneThatFailsRightAfterAPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := startZoned(t)
		want := Want{Voters: []string{"n1", "n2", "n4"}, Arriving: []string{"n4"}, Preferred: "n1", KeepsCount: true}
		r := New(z, "n1", z, slog.New(slog.DiscardHandler))
		r.Step(t.Context(), want)
		time.Sleep(time.Minute) // a leader without a majority steps down
		if err := z.raft.Apply(nil, 0).Error(); err != nil || !r.View().IsDone(want) {
			t.Errorf("a write to %v: %v", z.Servers(), err)
		}
		if r.View().SuccessorsFollow(want) {
			t.Error("n3 may delete its replica")
		}
	})
}
