package cluster

import (
	"cmp"
	"slices"

	"headcount/internal/draft"
	"headcount/internal/upload"
)

// UploadsMax bounds [State.Uploads].
const UploadsMax = 256

// Upload is an upload that has begun, and has neither been ended nor outlived its lease. Only the shards know its targets.
type Upload struct {
	ID      upload.ID `json:"id,string"`
	Number  uint64    `json:"number"`            // the revision in which it began
	Lease   int64     `json:"lease"`             // seconds
	Renewed int64     `json:"renewed"`           // Unix seconds
	Failure string    `json:"failure,omitempty"` // why the cluster has given it up; it stays only to tell its client

	FailureCode string `json:"failureCode,omitempty"` // the code of the problem that reports Failure
}

// UploadChange begins, renews, gives up or ends an upload. A repetition changes nothing.
type UploadChange struct {
	ID      upload.ID `json:"id,string"`
	Lease   int64     `json:"lease,omitempty"` // if set, begins the upload
	Renewed int64     `json:"renewed,omitempty"`
	Failure string    `json:"failure,omitempty"`
	End     bool      `json:"end,omitempty"`

	FailureCode string `json:"failureCode,omitempty"`
}

// Upload returns the upload with this ID, or nil.
func (s *State) Upload(id upload.ID) *Upload {
	if i := slices.IndexFunc(s.Uploads, func(u Upload) bool { return u.ID == id }); i >= 0 {
		return &s.Uploads[i]
	}
	return nil
}

// NeedsUpload reports whether the shards must keep an upload: it is open, or one of its replacements is under way.
func (s *State) NeedsUpload(id upload.ID) bool {
	u := s.Upload(id)
	return u != nil && u.Failure == "" || s.Replacement != nil && draft.UploadOf(s.Replacement.With) == id
}

func (s *State) changeUpload(c UploadChange) error {
	s.Uploads = slices.Clone(s.Uploads)
	switch u := s.Upload(c.ID); {
	case c.End:
		s.endUpload(c.ID)
	case u == nil && c.Lease > 0:
		if len(s.Uploads) >= UploadsMax {
			s.endStalest(c.Renewed - upload.LeaseDefault)
		}
		if len(s.Uploads) >= UploadsMax {
			return refuse("%d uploads are open: wait until one has ended", UploadsMax)
		}
		s.Uploads = append(s.Uploads, Upload{ID: c.ID, Number: s.Revision + 1, Lease: c.Lease, Renewed: c.Renewed})
	case u != nil && u.Failure == "":
		u.Renewed, u.Failure, u.FailureCode = c.Renewed, c.Failure, c.FailureCode
	}
	return nil
}

func (s *State) endUpload(id upload.ID) {
	s.Uploads = slices.DeleteFunc(s.Uploads, func(u Upload) bool { return u.ID == id })
}

// endStalest ends the upload whose last renewal is the oldest, if that was before an instant. So abandoned uploads with long
// leases keep out no others.
func (s *State) endStalest(before int64) {
	if u := slices.MinFunc(s.Uploads, func(a, b Upload) int { return cmp.Compare(a.Renewed, b.Renewed) }); u.Renewed < before {
		s.endUpload(u.ID)
	}
}
