//go:build linux

package workload

import (
	"maps"
	"slices"
	"time"

	"headcount/systemtest/internal/harness"
)

// Membership names what is counted: one user in one segment.
type Membership struct{ ID, Segment string }

// Record is one write of a membership; expiry in Unix seconds.
type Record struct {
	Membership
	Expiry int64
}

// NewRecord returns the write of a user to a segment, with an expiry in Unix seconds.
func NewRecord(id, segment string, expiry int64) Record {
	return Record{Membership{id, segment}, expiry}
}

// Model is the plain map beside the real thing: every acknowledged membership,
// past ones too, with its latest expiry in Unix seconds.
type Model map[Membership]int64

// Write applies the rule of renewal: the later expiry wins.
func (m Model) Write(r Record) {
	if old, held := m[r.Membership]; !held || r.Expiry > old {
		m[r.Membership] = r.Expiry
	}
}

// status is what a node must answer when r is written now, given that no earlier
// write of this membership has an unknown outcome. bucketSeconds is the width of
// a bucket: within one, a renewal changes nothing in memory.
func (m Model) status(r Record, now time.Time, bucketSeconds int64) string {
	old, held := m[r.Membership]
	held = held && old > now.Unix()
	switch {
	case held && BucketOf(r.Expiry, bucketSeconds) > BucketOf(old, bucketSeconds):
		return "renewed"
	case held:
		return "unchanged"
	case r.Expiry <= now.Unix():
		return "expired"
	default:
		return "created"
	}
}

// BucketOf returns the end of the bucket of an expiry, both in Unix seconds.
func BucketOf(expiry, bucketSeconds int64) int64 {
	return (expiry + bucketSeconds - 1) / bucketSeconds * bucketSeconds
}

// Counts returns the live memberships of each segment, largest first, ties by
// title: the reply of GET /segments/count without its empty segments.
func (m Model) Counts(now time.Time) []harness.SegmentCount {
	live := map[string]int64{}
	for key, expiry := range m {
		if expiry > now.Unix() {
			live[key.Segment]++
		}
	}
	var counts []harness.SegmentCount
	for _, title := range slices.Sorted(maps.Keys(live)) {
		counts = append(counts, harness.SegmentCount{Title: title, UsersCount: live[title]})
	}
	slices.SortStableFunc(counts, func(a, b harness.SegmentCount) int { return int(b.UsersCount - a.UsersCount) })
	return counts
}

// Forget takes a user out of the model.
func (m Model) Forget(id string) {
	maps.DeleteFunc(m, func(key Membership, _ int64) bool { return key.ID == id })
}
