package importer

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"headcount/internal/draft"
	"headcount/internal/errcode"
	"headcount/internal/upload"
	"headcount/tools/display"
	"headcount/tools/source"
)

// membershipBytesWorst is the memory that a membership takes on a replica in the worst case that docs/BENCHMARKS.md
// measures: each user is in one small segment. It serves only the estimate in [withNeed], and limits nothing.
const membershipBytesWorst = 22

// replaceOne replaces a segment with its list. Only with mayEmpty may that leave it without members.
func (m *importer) replaceOne(ctx, requests context.Context, lists *lists, title string, mayEmpty bool) error {
	id, _ := upload.ParseID(m.lease.upload.ID())
	drafted := draft.For(id, title)
	m.written[title], m.written[drafted] = true, true
	before := m.listed()
	err := m.fillDraft(ctx, requests, func(take func(*source.Found) error) error { return lists.readStanding(title, take) })
	if err != nil {
		return withNeed(err, cmp.Or(lists.byTitle[title], new(list)).records)
	}
	if m.listed() == before && !mayEmpty {
		return errNobodyLeft
	}
	change, err := m.compare(requests, title, drafted)
	if err != nil {
		return m.causeOf(requests, err)
	}
	written, err := m.lease.upload.Replace(requests, title)
	if err != nil {
		return withNeed(err, change.after)
	}
	m.pace.note(written.Version, 0)
	m.goesOn()
	m.tellReplaced(change)
	return nil
}

// listed counts the records so far that gave a member as of the upload's beginning.
func (m *importer) listed() int64 {
	return m.total.Created + m.total.Renewed + m.total.Unchanged + m.total.Superseded
}

// causeOf prefers the end of the upload to an error that follows from it, such as a draft that looks too short.
func (m *importer) causeOf(ctx context.Context, err error) error {
	_, ended := m.lease.upload.Tally(ctx)
	return cmp.Or(ended, err)
}

// withNeed adds an estimate of the list's memory to an error that says that the cluster is short of memory.
func withNeed(err error, records uint64) error {
	if !hasCode(err, errcode.MemoryShort) {
		return err
	}
	return fmt.Errorf("%w; the upload's memory has been freed; in addition to the old list, these %s need up to %.1f MiB, divided among the shards and held by each replica: give the nodes more memory, or add nodes",
		err, display.Counted(int64(records), "record"), float64(records*membershipBytesWorst)/(1<<20))
}

// tryExpiry asks whether the cluster takes a record's expiry. It sends the record for a segment that is no target of the
// upload, which a node refuses only after it has checked the rest.
func (m *importer) tryExpiry(ctx context.Context, latest source.Found) error {
	m.standIn = unusedTitle(latest.Segment)
	defer func() { m.standIn = "" }()
	err := m.fillDraft(ctx, ctx, func(take func(*source.Found) error) error { return take(&latest) })
	if hasStatus(err, http.StatusConflict) {
		return nil
	}
	return err
}
