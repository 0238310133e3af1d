package replica

import (
	"testing"

	"headcount/cluster"
	"headcount/fsm"
)

func TestLimitsOfAShardThatHasSplit(t *testing.T) {
	document := &cluster.State{Settings: cluster.Settings{OutboxBytesMax: 4000, OutboxWindowBytesMax: 1000}}
	for splits, want := range map[fsm.OutboxShare][2]uint64{
		{}:             {4000, 1000},
		{Halvings: 2}:  {1000, 250},
		{Halvings: 20}: {1, 1},
		{Halvings: 2, OwnHalvings: 2, HeldBytes: 300, OwedBytes: 100}:   {1100, 550},
		{Halvings: 2, OwnHalvings: 2, HeldBytes: 5000, OwedBytes: 4000}: {4000, 1000},
		{Halvings: 2, OwnHalvings: 1, HeldBytes: 2500, OwedBytes: 2000}: {2000, 500},
	} {
		if got := shardSettings(document, splits); [2]uint64{got.OutboxBytesMax, got.OutboxWindowBytesMax} != want {
			t.Errorf("%+v: %+v, want %v", splits, got, want)
		}
	}
}
