package cluster

import (
	"testing"

	"headcount/internal/draft"
	"headcount/internal/upload"
)

func TestOnlyASilentUploadMakesRoom(t *testing.T) {
	var s State
	begin := func(id upload.ID, at int64) error {
		return s.changeUpload(UploadChange{ID: id, Lease: upload.LeaseMax, Renewed: at})
	}
	for id := range upload.ID(UploadsMax) {
		if err := begin(id+1, int64(id)); err != nil {
			t.Fatal(err)
		}
	}
	if begin(1000, upload.LeaseDefault) == nil {
		t.Error("one too many has begun")
	}
	if err := begin(1000, 2*upload.LeaseDefault); err != nil || s.NeedsUpload(1) || !s.NeedsUpload(2) {
		t.Errorf("%v, and the first uploads are %v", err, s.Uploads[:2])
	}
}

func TestAFailedUploadIsNeededOnlyForItsReplacement(t *testing.T) {
	s := State{Replacement: &Replacement{Title: "vip", With: draft.For(3, "vip")}}
	for _, c := range []UploadChange{{ID: 3, Lease: 60}, {ID: 3, Failure: "no memory"}, {ID: 3, Renewed: 1}} {
		if err := s.changeUpload(c); err != nil || !s.NeedsUpload(3) {
			t.Fatalf("after %v: %v, %v", c, err, s.Uploads)
		}
	}
	s.Replacement = nil
	if s.NeedsUpload(3) {
		t.Error("a renewal has revived it")
	}
}
