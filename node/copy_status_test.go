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
		"one shard drains":          {[]ShardStatus{current, draining}, CopyStatus{"catching-up", 100, 1100, 91, 0, 0, 0, 0}},
		"a child waits for it": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 10_000, WrittenPerSecond: 500, PostgresWait: "shard 0"})},
			CopyStatus{"catching-up", 600, 1100, 201, 0, 0, 0, 0},
		},
		"more is written than copied": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 10_000, OutboxOldestSeconds: 9, WrittenPerSecond: 2000, CopiedPerSecond: 900})},
			CopyStatus{"falling-behind", 2100, 2000, 0, 0, 0, 0, 0},
		},
		"a large segment is being replaced": {
			[]ShardStatus{led(Copied{OutboxRows: 500_000, OutboxOldestSeconds: 500, WrittenPerSecond: 1000, PostgresWait: "1100000 rows are left"})},
			CopyStatus{"behind", 1000, 0, 0, 0, 0, 0, 0},
		},
		"another shard fails": {
			[]ShardStatus{draining, led(Copied{OutboxRows: 1, OutboxOldestSeconds: 9, PostgresFailure: "permission denied"})},
			CopyStatus{"behind", 100, 1100, 0, 0, 0, 0, 0},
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
		"another shard has no leader": {[]ShardStatus{draining, {}}, CopyStatus{"behind", 100, 1100, 0, 0, 0, 0, 0}},
		"a new leader has no rates":   {[]ShardStatus{led(Copied{OutboxRows: 1, OutboxOldestSeconds: 60})}, CopyStatus{State: "behind"}},
	} {
		if got := copyStatus(c.shards); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
