package health

import (
	"slices"
	"testing"

	"headcount/node/internal/peers"
)

func TestANodeIsReadyUnlessAnotherMayServeBetter(t *testing.T) {
	well, lost := shardView{led: true}, shardView{stale: true, leaderless: true}
	long := shardView{stale: true, leaderless: true, down: true}
	for name, test := range map[string]struct {
		view              readinessView
		reasons, warnings int
	}{
		"all is well":                          {readinessView{shards: []shardView{well}}, 0, 0},
		"a shard goes down":                    {readinessView{wasReady: true, shards: []shardView{well, lost}}, 0, 1},
		"it has just come back":                {readinessView{wasReady: true, shards: []shardView{well, {stale: true}}}, 0, 1},
		"it works, but not here":               {readinessView{wasReady: true, shards: []shardView{well, {stale: true, led: true}}}, 1, 0},
		"all shards are down":                  {readinessView{wasReady: true, shards: []shardView{long, long}}, 2, 0},
		"this node may be cut off":             {readinessView{wasReady: true, inMinority: true, shards: []shardView{well, long}}, 1, 0},
		"a minority holds everything":          {readinessView{inMinority: true, shards: []shardView{well}}, 0, 0},
		"it starts together with a shard":      {readinessView{shards: []shardView{well, lost}}, 1, 0},
		"it starts while a shard is down":      {readinessView{shards: []shardView{well, long}}, 0, 1},
		"it starts, and its replica is behind": {readinessView{shards: []shardView{{led: true, unfit: "lags"}}}, 1, 0},
		"a mirror answers for a replica":       {readinessView{hasServed: true, shards: []shardView{{led: true, unfit: "lags"}}}, 0, 1},
		"the only shard takes long to split":   {readinessView{wasReady: true, shards: []shardView{{stale: true}}}, 0, 1},
		"its counts may be wrong":              {readinessView{wasReady: true, shards: []shardView{well, {wrong: "differs"}}}, 1, 0},
	} {
		if reasons, warnings := test.view.judge(); len(reasons) != test.reasons || len(warnings) != test.warnings {
			t.Errorf("%s: reasons %q, warnings %q; want %d and %d", name, reasons, warnings, test.reasons, test.warnings)
		}
	}
}

func TestANodeThatLagsInTheClusterGroupIsAWeakness(t *testing.T) {
	at := func(applied uint64) peers.Report {
		return peers.Report{Groups: map[string]peers.GroupReport{"cluster": {Applied: applied, Commit: applied}}}
	}
	reports := map[string]peers.Report{"n1": at(9), "n2": at(8), "n3": at(10)}
	if got := groupWeaknesses("cluster", "n1", reports); !slices.Equal(got, []string{"node n2 has not caught up with the cluster group"}) {
		t.Errorf("%q", got)
	}
	if got := groupWeaknesses("cluster", "", reports); !slices.Equal(got, []string{"the cluster group has no leader"}) {
		t.Errorf("without a leader: %q", got)
	}
}
