package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// Upload is a group of writes that all count as made at the moment when the upload began: see docs/API.md#uploads. It is safe for
// concurrent use. Once the upload has ended, its methods, except End, return errors that have a [*Problem] with status 404.
type Upload struct {
	client *Client
	id     string
	sent   atomic.Int64 // memberships that were acknowledged
}

// UploadOptions configures [Client.BeginUpload].
type UploadOptions struct {
	Replace  bool          // the memberships wait for [Upload.Replace]; otherwise they take effect at once
	Segments []string      // the titles of the segments to replace, up to 1,000; [Upload.Renew] adds more
	Lease    time.Duration // how long the upload stays open without [Upload.Renew]; 0: ten minutes
}

// UploadTally counts what has happened since an upload began.
type UploadTally struct {
	Memberships    int64 `json:"memberships"`    // the memberships that the upload has written, repeated requests included
	LaterAdditions int64 `json:"laterAdditions"` // additions by others to the upload's segments, before it replaced them
	LaterRemovals  int64 `json:"laterRemovals"`  // removals by others from the upload's segments, before it replaced them
	LaterErasures  int64 `json:"laterErasures"`  // erasures of any user
}

// BeginUpload opens an upload. Call it before you read the data to upload, so that writes made after that reading count as
// later. Call [Upload.End] when done.
func (c *Client) BeginUpload(ctx context.Context, o UploadOptions) (*Upload, error) {
	body := uploadBody{Kind: "add", Segments: o.Segments}
	if o.Replace {
		body.Kind = "replace"
	}
	if o.Lease != 0 {
		body.Lease = fmt.Sprintf("%ds", o.Lease/time.Second)
	}
	id, err := c.postUpload(ctx, "begin an upload", "/uploads", body)
	if err != nil {
		return nil, err
	}
	return c.ResumeUpload(id), nil
}

// ResumeUpload returns a handle for an open upload, given its [Upload.ID]. It sends no request, and so does not check the ID.
func (c *Client) ResumeUpload(id string) *Upload { return &Upload{client: c, id: id} }

type uploadBody struct {
	Kind     string   `json:"kind,omitempty"`
	Segments []string `json:"segments,omitempty"`
	Lease    string   `json:"lease,omitempty"`
}

func (c *Client) postUpload(ctx context.Context, doing, path string, b uploadBody) (id string, err error) {
	if slices.ContainsFunc(b.Segments, func(title string) bool { return !utf8.ValidString(title) }) {
		return "", notSent(doing, errors.New("a title is not valid UTF-8"))
	}
	body, _ := json.Marshal(b) // it has only strings
	var reply struct{ Upload string }
	_, err = c.do(ctx, request{doing: doing, method: http.MethodPost, path: path, contentType: "application/json", body: body, idempotent: true}, &reply)
	return reply.Upload, err
}

// ID returns the cluster's identifier of the upload, for [Client.ResumeUpload].
func (u *Upload) ID() string { return u.id }

func (u *Upload) path() string { return "/uploads/" + escape(u.id) }

// Renew restarts the upload's lease, and names up to 1,000 more segments to replace. From now on, additions to those segments
// and removals from them survive the replacement.
func (u *Upload) Renew(ctx context.Context, segments ...string) error {
	_, err := u.client.postUpload(ctx, "renew the upload", u.path(), uploadBody{Segments: segments})
	return err
}

// WriteAll is [Client.WriteAll] within the upload. An upload that replaces segments accepts only additions without an [Order].
func (u *Upload) WriteAll(ctx context.Context, changes iter.Seq[Change]) (BulkResult, error) {
	r, err := u.client.writeAll(ctx, stream{upload: u.id}, changes)
	u.sent.Add(r.Created + r.Renewed + r.Unchanged + r.Expired + r.Deleted + r.Absent + r.Suppressed + r.Superseded)
	return r, err
}

// Replace atomically gives a segment the members that the upload has written to it, even if there are none, plus the writes
// that others have made since. If a newer operation has emptied or replaced the segment, the error has a [*Problem] with
// status 409.
func (u *Upload) Replace(ctx context.Context, title string) (Written, error) {
	return u.client.write(ctx, request{
		doing: fmt.Sprintf("replace %q", title), method: http.MethodPost, path: "/segments/" + escape(title) + "/replace", query: url.Values{"upload": {u.id}},
		contentType: "application/json", body: fmt.Appendf(nil, `{"memberships":%d}`, u.sent.Load()), idempotent: true,
	})
}

// Tally returns what has happened since the upload began. It fails if the cluster has lost writes of the upload.
func (u *Upload) Tally(ctx context.Context) (t UploadTally, err error) {
	sent := u.sent.Load()
	_, err = u.client.do(ctx, request{doing: "check the upload", method: http.MethodGet, path: u.path()}, &t)
	if err == nil && t.Memberships < sent {
		err = fmt.Errorf("the cluster has only %d of the upload's %d memberships, as after a restore from older disks", t.Memberships, sent)
	}
	return t, err
}

// End ends the upload, if it is open. The segments that it has not replaced stay as they are.
func (u *Upload) End(ctx context.Context) error {
	_, err := u.client.do(ctx, request{doing: "end the upload", method: http.MethodPost, path: u.path() + "/end", idempotent: true}, nil)
	return err
}
