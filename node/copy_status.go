package node

import "headcount/node/internal/peers"

// CopyStatus says how well the copy in PostgreSQL keeps up, for all shards together.
type CopyStatus struct {
	State string `json:"state"` // current, catching-up, falling-behind, or behind if the trend is unknown

	// The recent rates, in rows per second, of the shards that are behind.
	WrittenPerSecond int64 `json:"writtenPerSecond,omitempty"`
	CopiedPerSecond  int64 `json:"copiedPerSecond,omitempty"`

	AvoidablePerSecond int64 `json:"avoidablePerSecond,omitempty"` // the written rows that write.expiry_step could save

	CatchUpSeconds int64 `json:"catchUpSeconds,omitempty"` // time to catch up at these rates; only while catching up

	// When the last check of the copy ended, and when a check last found the copy equal. Unix seconds; 0: never.
	CheckedAt int64 `json:"checkedAt,omitempty"`
	EqualAt   int64 `json:"equalAt,omitempty"`

	// The rows that the last check has read, and those of them that had expired.
	Rows        int64 `json:"rows,omitempty"`
	ExpiredRows int64 `json:"expiredRows,omitempty"`

	OutboxUsed        float64 `json:"outboxUsed,omitempty"`        // how full the fullest outbox is, from 0 to 1
	OutboxFullSeconds int64   `json:"outboxFullSeconds,omitempty"` // until an outbox is full; 0 if none grows or one is full
}

// currentSecondsMax is the age up to which a row in the outbox counts as current: such a row only waits for its flush to
// fill, and for the previous flush.
const currentSecondsMax = 5

// copyStatus adds up the shards that are behind, because they share PostgreSQL: the capacity that one shard no longer needs
// goes to the others. That also covers a child that copies nothing until its parent has.
func copyStatus(shards []ShardStatus) CopyStatus {
	s, rows, stopped, heldUp := CopyStatus{State: "current"}, int64(0), false, false
	var room peers.OutboxRoom
	for _, shard := range shards {
		room = room.With(shard.Copied)
		if shard.Leader != "" && shard.PostgresWait == "" && shard.PostgresFailure == "" && shard.OutboxOldestSeconds <= currentSecondsMax {
			continue
		}
		s.State = "behind"
		s.WrittenPerSecond += shard.WrittenPerSecond
		s.CopiedPerSecond += shard.CopiedPerSecond
		s.AvoidablePerSecond += shard.AvoidablePerSecond
		rows += shard.OutboxRows
		stopped = stopped || shard.Leader == "" || shard.PostgresFailure != ""
		heldUp = heldUp || shard.PostgresWait != "" // the rate leaves out what overtakes a large replacement
	}
	s.OutboxUsed, s.OutboxFullSeconds = room.Used, room.FullSeconds
	switch gain := s.CopiedPerSecond - s.WrittenPerSecond; {
	case gain < 0 && !heldUp:
		s.State = "falling-behind"
	case gain > 0 && !stopped:
		s.State, s.CatchUpSeconds = "catching-up", rows/gain+1
	}
	return s
}
