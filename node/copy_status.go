package node

import "headcount/node/internal/peers"

// CopyStatus is how the copy in PostgreSQL keeps up with all shards together.
type CopyStatus struct {
	State string `json:"state"` // current, catching-up, falling-behind, or behind if that cannot be told

	// Rows of the shards that are behind, lately.
	WrittenPerSecond int64 `json:"writtenPerSecond,omitempty"`
	CopiedPerSecond  int64 `json:"copiedPerSecond,omitempty"`

	AvoidablePerSecond int64 `json:"avoidablePerSecond,omitempty"` // the written rows that write.expiry_step could save

	CatchUpSeconds int64 `json:"catchUpSeconds,omitempty"` // at these rates; only while it is catching up

	// When the last check of the copy has ended, and the last that found it equal; 0: none has.
	CheckedAt int64 `json:"checkedAt,omitempty"`
	EqualAt   int64 `json:"equalAt,omitempty"`

	// The rows that the last check has read, and those of them that had expired.
	Rows        int64 `json:"rows,omitempty"`
	ExpiredRows int64 `json:"expiredRows,omitempty"`

	OutboxUsed        float64 `json:"outboxUsed,omitempty"`        // the share of its limit that the fullest outbox has, up to 1
	OutboxFullSeconds int64   `json:"outboxFullSeconds,omitempty"` // until the first is full; only while one grows, and none is full
}

// currentSecondsMax is the age of a row that only waits for its flush to fill, and for the one before.
const currentSecondsMax = 5

// copyStatus adds up the shards that are behind, because they share PostgreSQL: what one no longer needs of it goes to
// the others. That also covers a child that copies nothing until its parent has.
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
