package peers

// OutboxRoom is how close the outboxes are to their limits.
type OutboxRoom struct {
	Used        float64 // how full the fullest outbox is, from 0 to 1
	FullSeconds int64   // until the first is full, at the present rates; 0: none grows
}

// With returns the room with one more shard. A leader that is too old to tell its limit changes nothing.
func (r OutboxRoom) With(c Copied) OutboxRoom {
	if c.OutboxBytesMax > 0 {
		r.Used = max(r.Used, min(float64(c.OutboxBytes)/float64(c.OutboxBytesMax), 1))
	}
	if c.OutboxFullSeconds > 0 && (r.FullSeconds == 0 || c.OutboxFullSeconds < r.FullSeconds) {
		r.FullSeconds = c.OutboxFullSeconds
	}
	if r.Used == 1 {
		r.FullSeconds = 0
	}
	return r
}
