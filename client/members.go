package client

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"time"
)

// membersSilence is how long a stream of members may be silent: PostgreSQL may read many rows between two members. A node
// allows a whole stream the same time.
const membersSilence = 15 * time.Minute

// Members returns a page of the IDs of an expression's users, in the order of the IDs. Pass next to [After] for the following
// page; next is empty on the last page. A page has 1,000 IDs, or as many as [Limit] says. For a segment, [Quote] its title.
// See [AsOf] for a future time.
//
// Members are read from PostgreSQL, once that has every write that was acknowledged before the call. Users who were removed,
// erased or excluded before the call are never listed. See [AllowEmptyExclusions] and [AllowIncomplete] for the lists that a node
// refuses. A token needs the role members.
func (c *Client) Members(ctx context.Context, expression string, options ...ReadOption) (ids []string, next string, err error) {
	var page struct {
		Users []struct{ ID string }
		Next  string
	}
	err = c.members(ctx, expression, options, &page)
	for _, user := range page.Users {
		ids = append(ids, user.ID)
	}
	return ids, page.Next, err
}

// Saved makes [Client.Members], [Client.AllMembers] and [Client.DownloadMembers] take the name of a saved audience in place of
// an expression.
func Saved() ReadOption {
	return func(r *request) { r.saved = true }
}

func (c *Client) members(ctx context.Context, expression string, options []ReadOption, value any) error {
	r := aboutSaved("list the members of", http.MethodGet, expression, "/users").with(options)
	if !r.saved {
		return c.audience(ctx, "list the members", "/audience/users", expression, options, value)
	}
	_, err := c.do(ctx, r, value)
	return err
}

// Format is the encoding of a download.
type Format string

// The formats of a download.
const (
	CSV         Format = "csv"         // CSV with an apostrophe only before a formula, such as =1+1
	Spreadsheet Format = "spreadsheet" // CSV with an apostrophe before what a spreadsheet would evaluate or round
	NDJSON      Format = "ndjson"
)

func (f Format) ask(r *request) {
	r.query.Set("format", string(f))
	r.silence = membersSilence
}

// DownloadMembers is like [Client.AllMembers], but streams a file, which the caller must close. Only a complete file ends with
// [io.EOF].
func (c *Client) DownloadMembers(ctx context.Context, expression string, f Format, options ...ReadOption) (file io.ReadCloser, err error) {
	err = c.members(ctx, expression, append(slices.Clip(options), f.ask), &file)
	return file, err
}

// AllowEmptyExclusions makes a listing of members, and [Client.UserAudiences], accept an audience that excludes a segment without
// members. Without it, a listing fails with a [*Problem] whose code is empty-exclusion, and a user's audiences lack that audience.
func AllowEmptyExclusions() ReadOption {
	return func(r *request) { r.query.Set("allow_empty_exclusions", "true") }
}

// AllowIncomplete makes a listing of members accept a list that may lack some, because PostgreSQL is behind or differs from the
// cluster. Without it, such a listing fails with a [*Problem] whose code is list-incomplete, or its stream ends with an error.
func AllowIncomplete() ReadOption {
	return func(r *request) { r.query.Set("allow_incomplete", "true") }
}

// Differs makes a listing of members with [AllowIncomplete] set *differs to whether the list may lack members. A download may
// discover that while it runs, so read *differs after the download has ended.
func Differs(differs *bool) ReadOption {
	return func(r *request) { r.differs = differs }
}

// AllMembers is like [Client.Members] without pages: it yields all IDs as they arrive. If the list is incomplete, the sequence
// ends with an error. [Options.AttemptTimeout] does not limit the stream. But a node ends a stream after 15 minutes, or if the
// reader stalls for 30 seconds, so use pages for slow work.
func (c *Client) AllMembers(ctx context.Context, expression string, options ...ReadOption) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		stream, err := c.DownloadMembers(ctx, expression, NDJSON, options...)
		if err != nil {
			yield("", err)
			return
		}
		defer stream.Close()
		var user struct{ ID string }
		for n, lines := 0, bufio.NewReaderSize(stream, 1<<16); ; n++ {
			line, err := lines.ReadSlice('\n') // the buffer holds the longest ID, however it is escaped
			if err == io.EOF && len(line) == 0 {
				return
			}
			if err == nil {
				err = decodeLarge(line, &user)
			}
			if err != nil {
				yield("", fmt.Errorf("the list is incomplete, ask for it again: it broke off after %d of the members: %w (the node's log may say why)", n, err))
				return
			}
			if !yield(user.ID, nil) {
				return
			}
		}
	}
}

// CopyStage says how far the copying of some writes to PostgreSQL has come.
type CopyStage string

// The stages of the copy.
const (
	CopyOff         CopyStage = "off"         // the cluster copies nothing
	CopyUnavailable CopyStage = "unavailable" // PostgreSQL cannot be read, or has a gap
	CopyBehind      CopyStage = "behind"      // PostgreSQL does not have the writes yet
	CopyChanging    CopyStage = "changing"    // PostgreSQL has the writes, except in large segments that are being emptied or replaced
	CopyDone        CopyStage = "copied"      // PostgreSQL has the writes
)

// Copied returns how far PostgreSQL is with the writes that [AtLeast] or [Linearizable] ask for. It does not wait for the
// copy. Writes that PostgreSQL has refused count as copied: use [Client.CopyProgress] to learn of refusals.
func (c *Client) Copied(ctx context.Context, options ...ReadOption) (CopyStage, error) {
	progress, err := c.CopyProgress(ctx, options...)
	return progress.Stage, err
}

// CopyProgress holds the stage of some writes, and the segments in which PostgreSQL has refused any client's writes.
type CopyProgress struct {
	Stage       CopyStage            `json:"stage"`
	Quarantined []QuarantinedSegment `json:"quarantined"` // only with CopyDone
}

// QuarantinedSegment is a segment with writes in the table quarantine.
type QuarantinedSegment struct {
	Segment    string  `json:"segment"`    // the title; "" stands for any segment: erasures, and rows before the newest 10,000
	AgeSeconds float64 `json:"ageSeconds"` // the age of the latest refusal
}

// CopyProgress is like [Client.Copied], but also returns the segments in which PostgreSQL has refused writes.
func (c *Client) CopyProgress(ctx context.Context, options ...ReadOption) (CopyProgress, error) {
	var reply CopyProgress
	_, err := c.do(ctx, request{doing: "ask whether PostgreSQL has the writes", method: http.MethodGet, path: "/copy"}.with(options), &reply)
	return reply, err
}
