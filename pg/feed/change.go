package feed

import (
	"errors"
	"time"

	"headcount/pg/pglayout"
)

// Change is one event, as readers and webhooks get it.
type Change struct {
	// Event is unique, and greater, as text, than that of every event before it.
	Event   string `json:"id"`
	Time    int64  `json:"time"` // of the write or the expiry, in Unix seconds
	User    string `json:"ID"`
	Segment string `json:"segment"`
	Change  string `json:"change"`           // entered, left or erased
	Reason  string `json:"reason,omitempty"` // for left: removed, expired, emptied or replaced

	// The same as Event and User, for decoders that ignore the case of keys.
	EventID string `json:"eventId"`
	UserID  string `json:"userId"`
}

// Query asks for a [Page].
type Query struct {
	After    string        // a [Page.Next] or [Now]; empty for the oldest event that is kept
	Segments []string      // none: all
	Prefix   string        // of the titles
	Limit    int           // from 1 to [LimitMax]
	Wait     time.Duration // for an event, if there is none
	Stop     func() bool   // ends the wait early; may be nil

	Since  int64  // only events of this time or later
	Change string // only events with this [Change.Change]; "": all
	Newest bool   // go back from the latest event, or from After. Such a cursor is never gone
	// Discreet leaves out the events of users who were erased later. It is for a reader that looks at events and does not apply
	// them all in order. Such a reader gets erasures only by asking for them with Change.
	Discreet bool
	// Current has the node wait until PostgreSQL has all acknowledged writes. It is for a file, which has no cursor to go on from.
	Current bool
	// Least, unless nil, refuses a snapshot that is behind it or has a gap, as one of a promoted standby may be.
	Least pglayout.Progress
}

// Now is the cursor after the latest event.
const Now = "now"

// Bounds.
const (
	LimitMax   = 10_000
	WatchesMax = 2_000
)

// Page is a piece of the feed.
type Page struct {
	Changes []Change `json:"changes"` // never nil
	Next    string   `json:"next"`    // it also moves over the events of other segments
	More    bool     `json:"more"`    // the feed goes on after Next; then Changes may still be empty

	From string        `json:"-"` // the cursor from which this page is read again
	Age  time.Duration `json:"-"` // since the first of Changes was stored
}

// Watch is a watched segment.
type Watch struct {
	Title string `json:"title"`
	Since int64  `json:"since"` // Unix seconds
}

// Day counts the events of a segment on a day in UTC.
type Day struct {
	At      int64 `json:"at"` // its first second
	Entered int64 `json:"entered"`
	Left    int64 `json:"left"`
}

// Errors of [Feed.Read].
var (
	ErrCursor = errors.New(`the parameter after is not a cursor: give the value of "next" from an earlier reply, or now`)
	ErrBusy   = errors.New("this node has too many readers of the feed: ask again, or ask another node")
	ErrGone   = errors.New("the feed cannot go on from this cursor") // wrapped, with the cause and advice
)
