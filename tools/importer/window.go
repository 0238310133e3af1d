package importer

import (
	"cmp"
	"slices"
	"time"

	"headcount/client"
	"headcount/tools/source"
)

// windowMax is how many batches are under way at once. A node commits a part of a request before it reads the next, so
// one request leaves the cluster idle while it syncs.
const windowMax = 4

// entry is what a batch keeps of a record.
type entry struct {
	client.Change
	place source.Label
}

func entryOf(f *source.Found) entry {
	place, _ := source.Labels(f)
	return entry{client.Change{Membership: f.Membership, Remove: f.Remove, Order: f.Order}, place}
}

// batch is the records of one request.
type batch struct {
	entries       []entry
	begun         time.Time // when the first entry was read
	adds, removes bool
	mark          source.Label // of the last entry
	problems      int64        // records since the batch before that were refused without asking the cluster

	done   chan struct{} // closed when the rest is set
	result client.BulkResult
	err    error
}

// commutes reports whether the order of two batches cannot matter. Among additions the later expiry wins in any order, and
// the cluster orders the records of --order-by.
func (b *batch) commutes(other *batch) bool {
	return other.entries[0].Order != "" || !(b.adds && other.removes || b.removes && other.adds)
}

// window posts batches while its user reads the next. Each is encoded and sent by a goroutine of its own, once all earlier
// ones that it does not commute with are acknowledged. They are settled in the order of the source and by the user's
// goroutine, so everything up to the mark of a settled batch is acknowledged.
type window struct {
	post   func(entries []entry, begun time.Time) (client.BulkResult, error)
	settle func(*batch) error

	filling  batch
	underWay []*batch // the oldest first
	spare    []entry
	err      error // the first; no batch is sent or settled after it
}

// add takes a record, and waits while the window is full.
func (w *window) add(f *source.Found) error {
	b := &w.filling
	if len(b.entries) == 0 {
		b.begun = time.Now()
	}
	b.entries = append(b.entries, entryOf(f))
	_, b.mark = source.Labels(f)
	b.adds, b.removes = b.adds || !f.Remove, b.removes || f.Remove
	if len(b.entries) == importRecordsMax {
		w.send()
	}
	return w.err
}

func (w *window) send() {
	b := w.filling
	for len(w.underWay) == windowMax || slices.ContainsFunc(w.underWay, func(earlier *batch) bool { return !b.commutes(earlier) }) {
		w.settleOldest()
	}
	if w.err != nil || len(b.entries) == 0 {
		return
	}
	b.done = make(chan struct{})
	w.underWay, w.filling, w.spare = append(w.underWay, &b), batch{entries: w.spare}, nil
	go func() {
		defer close(b.done)
		b.result, b.err = w.post(b.entries, b.begun)
	}()
}

func (w *window) settleOldest() {
	b := w.underWay[0]
	<-b.done
	if w.err == nil {
		w.err = b.err
	}
	if w.err == nil {
		w.err = w.settle(b)
	}
	w.underWay, w.spare = slices.Delete(w.underWay, 0, 1), b.entries[:0]
}

// close sends the rest, unless reading has ended with an error. It waits for all requests, and returns the error that
// comes first in the source.
func (w *window) close(reading error) error {
	if reading == nil {
		w.send()
	}
	for len(w.underWay) > 0 {
		w.settleOldest()
	}
	return cmp.Or(w.err, reading)
}
