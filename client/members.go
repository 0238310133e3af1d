package client

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"time"
)

// membersSilence is how long a stream of members may be silent: PostgreSQL may read many rows between two members. A node
// gives a whole stream no more.
const membersSilence = 15 * time.Minute

// Members returns a page of the IDs of an expression's users, in the order of the IDs. Give next to [After] for the
// following page; it is empty on the last. A page has 1,000 IDs, or as many as [Limit] says. For a segment, [Quote] its title.
//
// Members are read from PostgreSQL: [Age] tells how far that is behind, and [AtLeast] waits for it. Users who were
// removed, erased or excluded before the call are never listed. A token needs the role members.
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

// Saved has a list of members take the name of a saved audience in place of an expression.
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

// The formats.
const (
	CSV         Format = "csv"         // with exact names
	Spreadsheet Format = "spreadsheet" // CSV with an apostrophe before what a spreadsheet would evaluate or round
	NDJSON      Format = "ndjson"
)

func (f Format) ask(r *request) {
	r.query.Set("format", string(f))
	r.silence = membersSilence
}

// DownloadMembers is [Client.AllMembers] as a file, which the caller closes. Only a whole file ends with [io.EOF].
func (c *Client) DownloadMembers(ctx context.Context, expression string, f Format, options ...ReadOption) (file io.ReadCloser, err error) {
	err = c.members(ctx, expression, append(slices.Clip(options), f.ask), &file)
	return file, err
}

// Differs has a list of members set *differs to whether PostgreSQL differs from the cluster in one of its segments, so that
// the list may lack members. A download may find that out itself, so look when it has ended.
func Differs(differs *bool) ReadOption {
	return func(r *request) { r.differs = differs }
}

// AllMembers is [Client.Members] without pages: it yields all IDs as they arrive. If the list is incomplete, it ends with
// an error. [Options.AttemptTimeout] does not cut it. But a node ends a stream after 15 minutes, or if its reader stalls
// for 30 seconds, so use pages for slow work.
func (c *Client) AllMembers(ctx context.Context, expression string, options ...ReadOption) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		stream, err := c.DownloadMembers(ctx, expression, NDJSON, options...)
		if err != nil {
			yield("", err)
			return
		}
		defer stream.Close()
		for n, lines := 0, bufio.NewReader(stream); ; n++ {
			var user struct{ ID string }
			line, err := lines.ReadSlice('\n') // the buffer holds the longest ID, however it is escaped
			if err == io.EOF && len(line) == 0 {
				return
			}
			if err == nil {
				err = json.Unmarshal(line, &user)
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

// CopyStage is how far PostgreSQL is with some writes.
type CopyStage string

// The stages.
const (
	CopyOff         CopyStage = "off"         // the cluster copies nothing
	CopyUnavailable CopyStage = "unavailable" // PostgreSQL cannot be read, or has a gap
	CopyBehind      CopyStage = "behind"
	CopyChanging    CopyStage = "changing" // it has them, except in large segments that are being emptied or replaced
	CopyDone        CopyStage = "copied"
)

// Copied says how far PostgreSQL is with the writes that [AtLeast] or [Linearizable] ask for. It does not wait for them.
// Writes that PostgreSQL has refused count as copied: use [Client.CopyProgress] to learn of them.
func (c *Client) Copied(ctx context.Context, options ...ReadOption) (CopyStage, error) {
	progress, err := c.CopyProgress(ctx, options...)
	return progress.Stage, err
}

// CopyProgress is how far PostgreSQL is with some writes, and what it has refused of anybody's writes.
type CopyProgress struct {
	Stage       CopyStage            `json:"stage"`
	Quarantined []QuarantinedSegment `json:"quarantined"` // only with CopyDone
}

// QuarantinedSegment is a segment with writes in the table quarantine.
type QuarantinedSegment struct {
	Segment    string  `json:"segment"`    // "" may be any: it stands for erasures, and for rows before the newest 10,000
	AgeSeconds float64 `json:"ageSeconds"` // of the latest refusal
}

// CopyProgress is [Client.Copied] with the segments of which PostgreSQL has refused writes.
func (c *Client) CopyProgress(ctx context.Context, options ...ReadOption) (CopyProgress, error) {
	var reply CopyProgress
	_, err := c.do(ctx, request{doing: "ask how far the copy is", method: http.MethodGet, path: "/copy"}.with(options), &reply)
	return reply, err
}
