package fsm

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"headcount/fsm/internal/table"
	"headcount/internal/upload"
)

// A tombstone says that a user was erased, or removed from a target, since an upload began. It is a permanent membership
// of a hidden segment, so it is in the memory budget, in snapshots and in the right half of a split like any other.

// tombstones is the title of such a segment.
type tombstones string

// tombstonesPrefix is in no valid title.
const tombstonesPrefix = "\x00tombstones\x00"

// tombstonesOf names the tombstones of an upload's target or, without a title, the tombstones of its erasures.
func tombstonesOf(id upload.ID, title string) tombstones {
	return tombstones(fmt.Sprintf("%s%s%s", tombstonesPrefix, id, sha256.Sum256([]byte(title))))
}

func isOfTombstones(title string) bool { return strings.HasPrefix(title, tombstonesPrefix) }

func (st *state) addTombstone(to tombstones, k table.Key) {
	s := st.tombstones[to]
	if s == nil {
		s = st.newSegment(titleDigest(string(to)))
		st.name(s, string(to))
	}
	var p table.Place
	st.tableOf(k).Find(&p, k, s.number)
	if p.Bucket != neverBucket {
		st.hold(s, &p, neverBucket)
	}
}

func (st *state) hasTombstone(in tombstones, k table.Key) bool {
	s := st.tombstones[in]
	if s == nil {
		return false
	}
	var p table.Place
	st.tableOf(k).Find(&p, k, s.number)
	return p.Bucket == neverBucket
}

func (st *state) dropTombstones(all tombstones) {
	if s := st.tombstones[all]; s != nil {
		st.emptySegment(s)
	}
}
