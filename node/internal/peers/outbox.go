package peers

// OutboxRoom is how close the outboxes are to their limits.
type OutboxRoom struct {
	Used        float64 // how full the fullest outbox is, from 0 to 1
	FullSeconds int64   // until the first is full, at the present rates; 0: none grows
}

// With merges one shard's outbox figures into r, keeping the highest fill ratio and the shortest time until full. If the
// shard's leader runs a version too old to report its outbox limit, r is returned unchanged.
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
