package importer

import (
	"cmp"
	"time"

	"headcount/client"
	"headcount/internal/record"
	"headcount/internal/timeparse"
	"headcount/tools/display"
)

// Receipt says what an erasure of many users has done. It names none of the users, so it can be kept.
type Receipt struct {
	ErasedAt  time.Time `json:"erasedAt"`
	IDsSHA256 string    `json:"idsSHA256"` // of the IDs as they were read, with a newline after each

	Users              int64 `json:"users"` // distinct ones
	Memberships        int64 `json:"memberships"`
	WithoutMemberships int64 `json:"withoutMemberships"`  // users
	Uncounted          int64 `json:"uncounted,omitempty"` // users of whom it is not known how many memberships have ended
	Excluded           int64 `json:"excluded"`            // users who were in an unprotected segment that a saved audience excludes
	OptedOut           int64 `json:"optedOut"`            // users who were in a protected segment, and so are suppressed

	Suppressed string `json:"suppressed,omitempty"` // for how long

	Postgres  Rows      `json:"postgres"`
	Remaining int64     `json:"remaining,omitempty"` // users with rows
	PurgedBy  time.Time `json:"purgedBy,omitzero"`   // see cluster.purge_within; only with RowsGone and RowsOff

	// DeletedRows includes expired rows and quarantined writes. It is nil unless Postgres is RowsGone and the rows could be counted.
	DeletedRows *int64 `json:"deletedRows,omitempty"`
}

// Rows describes the rows that PostgreSQL still has for erased users.
type Rows string

// The values of [Receipt.Postgres].
const (
	RowsUnchecked Rows = "unchecked"
	RowsGone      Rows = "deleted"
	RowsRemain    Rows = "remaining"
	RowsOff       Rows = "off" // the cluster copies nothing
)

// usersShown is how many IDs a message names.
const usersShown = 10

func suppressionText(d time.Duration) string {
	switch d {
	case 0:
		return ""
	case client.Forever:
		return "permanently"
	}
	return "for at least " + timeparse.FormatLength(int64(d/time.Second))
}

// count adds one user to the receipt. The caller holds mu.
func (e *eraser) count(id string, erasure client.Erasure, hadRows bool) {
	r := &e.receipt
	r.Users++
	switch {
	case erasure.Memberships == nil:
		r.Uncounted++
	case *erasure.Memberships > 0:
		r.Memberships += *erasure.Memberships
	default:
		r.WithoutMemberships++
		if !hadRows {
			e.unknown++
			e.absent = appendShown(e.absent, id)
		}
	}
	if erasure.OptedOutUntil != 0 {
		r.OptedOut++
	}
	if erasure.Excluded != "" {
		r.Excluded++
		e.opted = cmp.Or(e.opted, erasure.Excluded)
	}
}

func (e *eraser) countRows(found client.Remains) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := &e.receipt
	r.Postgres = RowsGone
	if found.Stage == client.CopyOff {
		r.Postgres = RowsOff
	}
	r.Remaining += int64(len(found.Remaining))
	e.remain = appendShown(e.remain, found.Remaining...)
	if by := found.PurgedBy.Time(); by.After(r.PurgedBy) {
		r.PurgedBy = by
	}
}

func appendShown(shown []string, ids ...string) []string {
	return append(shown, ids[:min(len(ids), usersShown-len(shown))]...)
}

func (e *eraser) tellErased(took time.Duration) {
	r := &e.receipt
	e.say("erased %s in %s (%.0f/s), which ended %s", display.Counted(r.Users, "user"), took.Round(time.Millisecond), float64(r.Users)/took.Seconds(),
		display.Counted(r.Memberships, "membership"))
	if r.Suppressed != "" {
		e.say("they are suppressed %s", r.Suppressed)
	}
	if r.OptedOut > 0 && e.suppress != client.Forever {
		e.say("%d of them had a membership in a protected segment: each is suppressed at least until that would have expired", r.OptedOut)
	}
	if e.unknown > 0 {
		e.say("warning: %d of them had no membership, such as %q: unless they were erased or had expired before, check the spelling and the case", e.unknown, e.absent)
	}
	if r.Uncounted > 0 {
		e.say("the memberships of %d of them are not counted, because requests were repeated after a failure", r.Uncounted)
	}
	if r.Excluded > 0 && e.suppress != client.Forever {
		e.say("warning: %d of them had a membership that a saved audience excludes, such as in %q, so they may enter that audience if they are added again: "+
			"if it holds opt-outs, run the command again with --suppress %s, and add the segment to write.protected_segments", r.Excluded, e.opted, record.NeverText)
	}
}
