package node

import "testing"

func TestCopyStatus(t *testing.T) {
	led := func(c Copied) ShardStatus { return ShardStatus{Leader: "n1", Copied: c} }
	current := led(Copied{OutboxRows: 5000, OutboxOldestSeconds: 1})
	draining := led(Copied{OutboxRows: 90_000, OutboxOldestSeconds: 60, WrittenPerSecond: 100, CopiedPerSecond: 1100})
	for name, c := range map[string]struct {
		shards []ShardStatus
		want   CopyStatus
	}{
		"rows wait for their flush": {[]ShardStatus{current}, CopyStatus{State: "current"}},
		"one shard drains":          {[]ShardStatus{current, draining}, CopyStatus{State: "catching-up", WrittenPerSecond: 100, CopiedPerSecond: 1100, CatchUpSeconds: 91}},
		"a child waits for it": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 10_000, WrittenPerSecond: 500, PostgresWait: "shard 0"})},
			CopyStatus{State: "catching-up", WrittenPerSecond: 600, CopiedPerSecond: 1100, CatchUpSeconds: 201},
		},
		"more is written than copied": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 10_000, OutboxOldestSeconds: 9, WrittenPerSecond: 2000, CopiedPerSecond: 900})},
			CopyStatus{State: "falling-behind", WrittenPerSecond: 2100, CopiedPerSecond: 2000},
		},
		"a large segment is being replaced": {
			[]ShardStatus{led(Copied{OutboxRows: 500_000, OutboxOldestSeconds: 500, WrittenPerSecond: 1000, PostgresWait: "1100000 rows are left"})},
			CopyStatus{State: "behind", WrittenPerSecond: 1000},
		},
		"another shard fails": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 1, OutboxOldestSeconds: 9, PostgresFailure: "permission denied"})},
			CopyStatus{State: "behind", WrittenPerSecond: 100, CopiedPerSecond: 1100},
		},
		"the fullest outbox is not the first to be full": {
			[]ShardStatus{led(Copied{OutboxBytes: 3, OutboxBytesMax: 4, OutboxFullSeconds: 90}), led(Copied{OutboxBytes: 1, OutboxBytesMax: 4, OutboxFullSeconds: 30}), current},
			CopyStatus{State: "current", OutboxUsed: 0.75, OutboxFullSeconds: 30},
		},
		"one outbox is past its limit": {
			[]ShardStatus{led(Copied{OutboxBytes: 5, OutboxBytesMax: 4}), led(Copied{OutboxBytes: 1, OutboxBytesMax: 4, OutboxFullSeconds: 30})},
			CopyStatus{State: "current", OutboxUsed: 1},
		},
		"an idle shard fails":         {[]ShardStatus{led(Copied{PostgresFailure: "refused"})}, CopyStatus{State: "behind"}},
		"another shard has no leader": {[]ShardStatus{draining, {}}, CopyStatus{State: "behind", WrittenPerSecond: 100, CopiedPerSecond: 1100}},
		"a new leader has no rates":   {[]ShardStatus{led(Copied{OutboxRows: 1, OutboxOldestSeconds: 60})}, CopyStatus{State: "behind"}},
	} {
		if got := copyStatus(c.shards); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
