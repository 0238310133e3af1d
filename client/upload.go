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

// Upload is many writes that count as of the moment at which it began: see docs/UPLOADS.md. Any goroutine may use it.
// Once it has ended, the errors of its methods have a [*Problem] with status 404.
type Upload struct {
	client *Client
	id     string
	sent   atomic.Int64 // memberships that were acknowledged
}

// UploadOptions are those of [Client.BeginUpload].
type UploadOptions struct {
	Replace  bool          // its memberships replace segments; otherwise they take effect at once
	Segments []string      // that it replaces, up to 1,000; [Upload.Renew] adds more
	Lease    time.Duration // it ends unless it is renewed so often; 0: ten minutes
}

// UploadTally counts what has happened since an upload began.
type UploadTally struct {
	Memberships    int64 `json:"memberships"` // that it has written, repeated requests included
	LaterAdditions int64 `json:"laterAdditions"`
	LaterRemovals  int64 `json:"laterRemovals"`
	LaterErasures  int64 `json:"laterErasures"`
}

// BeginUpload begins one. Call it before you read the data. Until all nodes are upgraded, the error has a [*Problem] with
// status 404 or 409.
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

// ResumeUpload returns the upload with an [Upload.ID]. It sends no request.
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

// ID returns what the cluster calls the upload.
func (u *Upload) ID() string { return u.id }

func (u *Upload) path() string { return "/uploads/" + escape(u.id) }

// Renew begins the lease anew, and names up to 1,000 more segments to replace. Additions to those, and removals from
// them, stand from now on.
func (u *Upload) Renew(ctx context.Context, segments ...string) error {
	_, err := u.client.postUpload(ctx, "renew the upload", u.path(), uploadBody{Segments: segments})
	return err
}

// WriteAll is [Client.WriteAll] within the upload. One that replaces takes only additions without an order.
func (u *Upload) WriteAll(ctx context.Context, changes iter.Seq[Change]) (BulkResult, error) {
	r, err := u.client.writeAll(ctx, u.id, changes)
	u.sent.Add(r.Created + r.Renewed + r.Unchanged + r.Expired + r.Deleted + r.Absent + r.Suppressed + r.Superseded)
	return r, err
}

// Replace gives a segment the members that the upload has written to it, even if there are none, with the writes that
// others have made since. If something newer has emptied or replaced it, the error has a [*Problem] with status 409.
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
