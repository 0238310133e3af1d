package fsm

import (
	"encoding/binary"
	"errors"
	"maps"

	"headcount/internal/upload"
)

// An upload's drafts and tombstones are segments, so snapshots, digests and splits need only the rest from here.

func (up *openUpload) numbers() []uint64 {
	return []uint64{uint64(up.id), up.number, up.tally.Memberships, up.tally.Additions, up.tally.Removals, up.tally.Erasures}
}

func (up *openUpload) digest() uint64 { return mixAll(up.numbers()...) + up.targetSum }

// encode returns the payload of a frameUpload.
func (up *openUpload) encode() (b []byte) {
	for _, n := range up.numbers() {
		b = binary.AppendUvarint(b, n)
	}
	for title, t := range up.targets {
		b = append(appendName(b, []byte(title)), byte(t.stage))
	}
	return b
}

func (x *restorer) addUpload(d *decoder) error {
	up := newUpload(upload.ID(d.uvarint()), d.uvarint())
	up.tally = upload.Tally{Memberships: d.uvarint(), Additions: d.uvarint(), Removals: d.uvarint(), Erasures: d.uvarint()}
	for len(d.data) > 0 {
		up.setStage(string(d.bytes(int(d.byte()), NameBytesMax)), upload.Stage(d.byte()))
	}
	if x.state.upload(up.id) != nil {
		return errors.New("upload twice")
	}
	x.state.uploads = append(x.state.uploads, up)
	return d.end()
}

// uploadsOfChild leaves the tallies to the parent, so that a split does not change their sums.
func (st *state) uploadsOfChild() (uploads []*openUpload) {
	for _, up := range st.uploads {
		child := *up
		child.tally, child.targets = upload.Tally{}, maps.Clone(up.targets)
		uploads = append(uploads, &child)
	}
	return uploads
}
