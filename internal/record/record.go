// Package record defines a record: what a client posts to /users, and what an import reads from a row or an object.
//
// A record names a user, and one segment or a list of them. It ends these memberships, or has them last until an
// instant, for a lifetime, or for the default lifetime. A record with one bad value is refused whole.
//
// The API and the import each have a syntax of their own, and the import accepts more spellings. Both then judge what
// they have read by the rules here, which allocate nothing.
package record

import "time"

// The keys of a record in JSON.
const (
	KeyID       = "ID"
	KeySegment  = "segment"
	KeySegments = "segments"
	KeyExpiry   = "expiredSegment"
	KeyLifetime = "expiresIn"
	KeyRemove   = "remove"
)

// The bounds of a record.
const (
	SegmentsMax = 2000

	// BytesMax has room for that many titles of the greatest length, also if JSON escapes all that is not ASCII.
	BytesMax = 1 << 20
)

// DefaultLifetimeMax is how far ahead an expiry may be unless write.lifetime_max says otherwise.
const DefaultLifetimeMax = 400 * 24 * time.Hour

// The reasons for which a record is refused. Like all in this package, they go on after the name of the value.
const (
	ReasonSegmentsMany = "has more than 2000 titles: divide them among several records"
	ReasonSegmentTwice = "and segment are both given: give one of them"
)
