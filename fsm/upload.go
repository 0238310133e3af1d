package fsm

import (
	"slices"

	"headcount/internal/draft"
	"headcount/internal/upload"
)

// An upload's records count as of its beginning, though they arrive later. An upload that replaces has a draft for each of its
// targets, and until it has replaced the target:
//
//	draft = the upload's records so far, followed by the writes of others since the target was named
//
// Those writes are applied to the draft as they come, in the outbox too, because only then is the user's ID known. An
// addition commutes with the upload's records. A removal or an erasure does not, so it leaves a tombstone that keeps them
// out. The replacement itself is then a rename like any other.
//
// The cluster's document decides when an upload ends. A shard only follows it: see node/internal/uploads.

// Bounds of the targets, with the outdated ones.
const (
	targetsMax    = upload.TargetsMax // of one upload
	allTargetsMax = 1 << 20
	targetBytes   = 512 // about the most that one target takes of Go's heap
)

// draftsMax bounds the drafts of one segment. Each repeats the segment's writes in the outbox, where an entry must fit into a
// frame.
const draftsMax = 16

// openUpload is a shard's part of an upload.
type openUpload struct {
	id        upload.ID
	number    uint64 // a newer upload has a higher one
	tally     upload.Tally
	targets   map[string]target // by title
	targetSum uint64            // Σ of their digests
	erased    tombstones
}

// target is a segment that an upload has named, or can no longer name.
type target struct {
	stage   upload.Stage // Open, Outdated or Replaced
	draft   []byte
	removed tombstones
}

func newUpload(id upload.ID, number uint64) *openUpload {
	return &openUpload{id: id, number: number, targets: make(map[string]target), erased: tombstonesOf(id, "")}
}

func (up *openUpload) setStage(title string, stage upload.Stage) {
	t, known := up.targets[title]
	if known {
		up.targetSum -= mixAll(titleDigest(title), uint64(t.stage))
	} else {
		t.draft, t.removed = []byte(draft.For(up.id, title)), tombstonesOf(up.id, title)
	}
	t.stage = stage
	up.targets[title] = t
	up.targetSum += mixAll(titleDigest(title), uint64(stage))
}

func (st *state) upload(id upload.ID) *openUpload {
	for _, up := range st.uploads {
		if up.id == id {
			return up
		}
	}
	return nil
}

// applyUploaded applies a record of an upload, and leaves in its place the plain record that the outbox gets for it.
func (st *state) applyUploaded(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	r := &u.record
	id := upload.ID(r.Upload)
	r.Upload = 0
	switch up := st.upload(id); {
	case r.Op == OpBeginUpload:
		if up == nil {
			st.uploads, st.extended = append(st.uploads, newUpload(id, r.Number)), true
		}
		return Unchanged, false
	case up == nil:
		return Outdated, false
	case r.Op == OpEndUpload:
		st.endUpload(up)
		return Unchanged, false
	case r.Op == OpAddTarget:
		return st.addTarget(up, string(r.Segment)), false
	case id.Replaces():
		return st.fillDraft(up, u)
	default:
		up.tally.Memberships++
		if st.hasTombstone(up.erased, u.key) {
			return st.supersede(u, news)
		}
		return st.applyRecord(u, news)
	}
}

func (st *state) addTarget(up *openUpload, title string) Status {
	if _, known := up.targets[title]; known {
		return Unchanged
	}
	drafts := 0
	for _, other := range st.uploads {
		if other.targets[title].stage == upload.Open {
			drafts++
		}
	}
	if drafts >= draftsMax || len(up.targets) >= targetsMax || st.targetCount() >= allTargetsMax {
		return SegmentsFull
	}
	up.setStage(title, upload.Open)
	return Unchanged
}

func (st *state) targetCount() (n int) {
	for _, up := range st.uploads {
		n += len(up.targets)
	}
	return n
}

func (st *state) fillDraft(up *openUpload, u *upcoming) (s Status, isNews bool) {
	t := up.targets[string(u.record.Segment)]
	switch {
	case t.stage != upload.Open, !u.record.Op.IsPut(), u.record.IsOrdered():
		return Outdated, false
	case !st.isWithinLimit(u.record.Segment):
		return SegmentsFull, false
	}
	up.tally.Memberships++
	if st.hasTombstone(up.erased, u.key) || st.hasTombstone(t.removed, u.key) {
		return Superseded, false
	}
	return st.writeDraft(t, u)
}

func (st *state) writeDraft(t target, u *upcoming) (s Status, isNews bool) {
	u.record.Segment, u.segment, u.toDraft = t.draft, nil, true
	return st.write(u)
}

// writeThrough applies a put or a delete, also to the drafts of its segment.
func (st *state) writeThrough(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	arrived := *u
	s, isNews = st.write(u)
	if u.record.Op != OpDelete && s != Created && s != Renewed && s != Unchanged {
		return s, isNews
	}
	for _, up := range st.uploads {
		t := up.targets[string(u.record.Segment)]
		if t.stage != upload.Open {
			continue
		}
		if u.record.Op == OpDelete {
			up.tally.Removals++
			st.addTombstone(t.removed, u.key)
		} else {
			up.tally.Additions++
		}
		again := arrived
		if status, isNews := st.writeDraft(t, &again); isNews && status != Absent && st.settings.OutboxBytesMax > 0 {
			news.records = AppendRecord(news.records, again.record)
			news.rows++
		}
	}
	return s, isNews
}

// replaceTarget is a replacement with an upload's draft. If an emptying has overtaken it, it counts as done before that.
func (st *state) replaceTarget(id upload.ID, title []byte) (isNews bool) {
	up := st.upload(id)
	if up == nil || up.targets[string(title)].stage != upload.Open {
		return false
	}
	st.closeTarget(up, string(title), upload.Replaced)
	st.outdate(title, up.number)
	return st.takePlace(title, up.targets[string(title)].draft)
}

// allUploads is above the number of every upload.
const allUploads = 1<<64 - 1

// outdate keeps the uploads with lower numbers from replacing a segment, also if they name it only later.
func (st *state) outdate(title []byte, number uint64) {
	for _, up := range st.uploads {
		t, known := up.targets[string(title)]
		mayName := !known && up.id.Replaces() && len(up.targets) < targetsMax && !draft.OfClient(string(title))
		if up.number < number && (t.stage == upload.Open || mayName) {
			st.closeTarget(up, string(title), upload.Outdated)
		}
	}
}

func (st *state) closeTarget(up *openUpload, title string, stage upload.Stage) {
	up.setStage(title, stage)
	st.dropTombstones(up.targets[title].removed)
}

// endUpload leaves the drafts, because each needs an entry of its own in the outbox: see [Machine.SpentDrafts].
func (st *state) endUpload(up *openUpload) {
	st.uploads = slices.DeleteFunc(st.uploads, func(other *openUpload) bool { return other == up })
	st.dropTombstones(up.erased)
	for _, t := range up.targets {
		st.dropTombstones(t.removed)
	}
}
