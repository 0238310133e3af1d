// Package errcode defines the error codes that programs match. The text of an error is for people, and may change.
package errcode

// Code says what a problem or a rejected record is about. A code never changes its name or its meaning. docs/API.md lists them.
type Code = string

// The codes of problems that say more than their type. Any other problem has the name of its type as its code.
const (
	NoSuchSegment      Code = "no-such-segment"      // the source of a replacement has no members
	NoLinearizableRead Code = "no-linearizable-read" // the same read may succeed if it need not be linearizable
	MemoryShort        Code = "memory-short"         // drafts are refused, or an upload was given up, so that other writes go on
	DiskFull           Code = "disk-full"            // the disks of a shard's majority have no room for this kind of write
	PathChanged        Code = "path-changed"         // a proxy has turned the path into another one
	EmptyExclusion     Code = "empty-exclusion"      // the audience excludes a segment without members
	ListIncomplete     Code = "list-incomplete"      // the list may lack members, and would be served to a caller who accepts that
	ResyncNeeded       Code = "resync-needed"        // the cluster may lack writes that PostgreSQL has, and waits for an operator
	DropsHistory       Code = "drops-history"        // the setting would cost points of the history, and is changed for a caller who accepts that
	HistoryTooShort    Code = "history-too-short"    // the history has no tick at or before the time that a change is to count from
)

// The codes of rejected records.
const (
	Malformed    Code = "malformed"
	BadID        Code = "bad-id"
	BadSegment   Code = "bad-segment"
	BadExpiry    Code = "bad-expiry"
	ExpiryTooFar Code = "expiry-too-far"
	BadOrder     Code = "bad-order"
	Forbidden    Code = "forbidden"
	SegmentsFull Code = "segments-full"
)

// PeerKind is the kind of an error between nodes. It travels as the outcome of a request, where 0 is success. Never
// renumber one.
type PeerKind uint8

// The kinds. 1 is not used.
const (
	PeerOther          PeerKind = 2
	PeerUnknownRequest PeerKind = 3 // the node has no handler for it
	PeerBusy           PeerKind = 4 // the node has no room for the read
	PeerInFlux         PeerKind = 5 // a replacement or a split has changed the shard during the read
	PeerLagging        PeerKind = 6 // a follower has not reached the read's index in time
)
