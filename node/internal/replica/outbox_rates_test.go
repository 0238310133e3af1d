package replica

import (
	"testing"
	"time"

	"headcount/fsm"
	"headcount/node/internal/peers"
)

func TestOutboxRates(t *testing.T) {
	var rates outboxRates
	var written, copied int64 // each row is an entry
	now, diskRoom := time.Unix(1_800_000_000, 0), int64(1<<40)
	pass := func(seconds int, writes, copies int64, want peers.Copied) {
		t.Helper()
		for range seconds {
			now, written = now.Add(time.Second), written+writes
			copied = min(copied+copies, written)
			rates.add(outboxSample{fsm.OutboxProgress{Last: uint64(written), Acked: uint64(copied), Written: written, Copied: copied}, 10 * (written - copied), now})
		}
		want.OutboxBytes, want.OutboxBytesMax = 10*(written-copied), 8_480_000
		got := peers.Copied{OutboxOldestSeconds: 100, OutboxBytes: want.OutboxBytes, OutboxBytesMax: want.OutboxBytesMax} // as the machine has it
		if rates.report(&got, diskRoom, now); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
	pass(2, 5000, 0, peers.Copied{OutboxOldestSeconds: 100}) // too early to tell
	pass(60, 10, 1000, peers.Copied{OutboxOldestSeconds: 1})
	pass(6, 9000, 1000, peers.Copied{OutboxOldestSeconds: 7, WrittenPerSecond: 9000, CopiedPerSecond: 1000, OutboxFullSeconds: 100})
	diskRoom = 800_000
	pass(0, 0, 0, peers.Copied{OutboxOldestSeconds: 7, WrittenPerSecond: 9000, CopiedPerSecond: 1000, OutboxFullSeconds: 10})
	pass(16, 100, 500, peers.Copied{OutboxOldestSeconds: 22, WrittenPerSecond: 100, CopiedPerSecond: 500})
	pass(1, 0, 1_000_000, peers.Copied{OutboxOldestSeconds: 1})
}
