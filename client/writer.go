package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Defaults of [WriterOptions].
const (
	intervalDefault   = 100 * time.Millisecond
	recordsMaxDefault = 100_000
	retryForDefault   = 2 * time.Minute
)

// ErrDropped means that a [Writer] did not accept a change, because the writer was full or closed.
var ErrDropped = errors.New("dropped")

// WriterOptions configures [Client.NewWriter]. Only Failed is required.
type WriterOptions struct {
	// Failed is called once for each change that is not known to be committed. The error matches exactly one of
	// [ErrNotApplied] and [ErrUnknown]. If the change was dropped, it matches [ErrDropped] too, and if a node has rejected
	// it, [errors.As] finds a [*Problem] with the code and the reason.
	//
	// Failed may be called from several goroutines at once. It must return soon, and must not use the writer.
	Failed func(Change, error)

	// Interval is how long a change waits for others before it is sent. 0: 100 milliseconds.
	Interval time.Duration

	// RecordsMax bounds the additions that wait or are being sent. As many removals fit beside them. Each change takes about
	// 250 bytes with short names, and under 1 KB with the longest. 0: 100,000.
	RecordsMax int

	// DropWhenFull makes a full writer drop further changes. Otherwise [Writer.Write] blocks until there is room.
	DropWhenFull bool

	// RetryFor is how long a change may be sent, counted from when its batch is due. It is then given up, even if it has
	// only waited behind others, but it may wait a second for its first attempt. Keep RetryFor below nine minutes, and a
	// minute below the cluster's write.order_window. 0: two minutes.
	RetryFor time.Duration
}

// Writer collects changes, and sends them in the background. Any number of goroutines may use it at once.
//
// A Writer has one bulk request under way at a time, so the changes of a membership take effect in the order in which it
// took them. After an attempt whose outcome is unknown, it waits as [Client.WriteAll] does before it sends what that attempt
// could undo: see "Order" in the package comment. It also retries removals, which has the same effect as sending them late.
//
// An addition never undoes an erasure that came after the writer took it, whoever has sent that erasure. The cluster ignores
// such an addition, as it may one that was taken in the same batch, or within two seconds after the erasure.
//
// While the cluster has no memory or disk for additions, removals overtake them. An addition that would then undo its
// removal is given up.
//
// Within a batch, a change is merged into the previous change of the same membership if it repeats that change, or only moves
// its Expiry ahead by up to an hour. The two then succeed or fail as one.
//
// Changes with and without an [Order] need separate requests, so give an Order to all changes or to none.
type Writer struct {
	options  WriterOptions
	batchMax int // records

	abort context.CancelFunc // ends the sending
	ended chan struct{}      // is closed when the sending has ended

	mu      sync.Mutex
	changed sync.Cond // is signalled when a batch is due, when changes are settled, and when the writer is closed
	open    *batch    // takes further changes; nil: there is none
	sealed  []*batch  // wait to be sent, the oldest first
	held    tally     // changes in all batches, also in the one that is being sent
	begun   uint64    // batches, ever
	settled uint64    // batches whose changes are all committed or reported
	version Version   // covers the settled changes
	closed  bool

	lastSize int // the changes of the last batch, which the next will probably have too
}

// NewWriter starts a [Writer], which the caller must close. The writer retries for [WriterOptions.RetryFor], whatever
// [Options.RetriesMax] says. NewWriter returns an error if Failed is nil or an option is negative.
func (c *Client) NewWriter(o WriterOptions) (*Writer, error) {
	if o.Failed == nil {
		return nil, errors.New("WriterOptions.Failed is nil: give a function that logs or counts the changes that fail")
	}
	if o.Interval < 0 || o.RecordsMax < 0 || o.RetryFor < 0 {
		return nil, errors.New("a duration or a limit in WriterOptions is negative: give 0 or more")
	}
	o.Interval = cmp.Or(o.Interval, intervalDefault)
	o.RecordsMax = cmp.Or(o.RecordsMax, recordsMaxDefault)
	o.RetryFor = cmp.Or(o.RetryFor, retryForDefault)

	ctx, abort := context.WithCancel(context.Background())
	w := &Writer{options: o, abort: abort, ended: make(chan struct{})}
	w.batchMax = min(bulkRecordsMax, max(o.RecordsMax/2, 1)) // so that one batch can fill while another is sent
	w.changed.L = &w.mu
	go w.run(ctx, &batchSender{client: c, writer: w})
	return w, nil
}

// Add queues a membership to be recorded or renewed: see [Writer.Write].
func (w *Writer) Add(ctx context.Context, m Membership) { w.Write(ctx, Change{Membership: m}) }

// Write queues a change, and does not wait for the network. Every failure goes to [WriterOptions.Failed].
//
// The context matters only while the writer is full and waits for room: if it ends first, the change is dropped.
func (w *Writer) Write(ctx context.Context, c Change) {
	err := c.checkNames()
	if err == nil {
		err = w.take(ctx, c)
	}
	if err != nil {
		w.options.Failed(c, notSent("buffer a change", err))
	}
}

func (w *Writer) take(ctx context.Context, c Change) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed && w.open != nil && w.open.fold(c) {
		return nil
	}
	hasRoom := func() bool { return *w.held.of(c) < w.options.RecordsMax }
	if !w.options.DropWhenFull {
		if err := w.await(ctx, func() bool { return hasRoom() || w.closed }); err != nil {
			return fmt.Errorf("%w while the writer was full: %w", ErrDropped, err)
		}
	}
	switch {
	case w.closed:
		return fmt.Errorf("%w, because the writer is closed", ErrDropped)
	case !hasRoom():
		return fmt.Errorf("%w, because the writer is full", ErrDropped)
	}
	if w.open != nil && !w.open.fits(c) {
		w.seal()
	}
	if w.open == nil {
		w.open = newBatch(w.lastSize, w.options.Interval, w.wake)
		w.begun++
	}
	w.open.add(c)
	*w.held.of(c)++
	if len(w.open.entries) == w.batchMax {
		w.seal()
	}
	return nil
}

// Flush sends what the writer has taken so far, and waits until each of these changes is committed or reported to
// [WriterOptions.Failed]. The version is for [AtLeast]. The only error is the context's error, after which the writer keeps
// sending.
func (w *Writer) Flush(ctx context.Context) (Version, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seal()
	last := w.begun
	err := w.await(ctx, func() bool { return w.settled >= last })
	return w.version, err
}

// Close flushes the writer and stops it; later changes are dropped. If the context ends first, Close gives up the remaining
// changes, reports each to [WriterOptions.Failed], and returns the context's error. The client stays open.
func (w *Writer) Close(ctx context.Context) error {
	w.mu.Lock()
	w.closed = true
	w.changed.Broadcast()
	w.mu.Unlock()

	_, err := w.Flush(ctx)
	w.abort()
	<-w.ended
	return err
}

// run sends one batch after the other, until the writer is closed and empty.
func (w *Writer) run(ctx context.Context, sender *batchSender) {
	defer close(w.ended)
	for b := w.next(); b != nil; b = w.next() {
		sender.send(ctx, b)

		w.mu.Lock()
		w.settled++
		w.changed.Broadcast()
		w.mu.Unlock()
	}
}

// release frees the room of changes that are settled, which is committed or reported. The version covers the committed ones.
func (w *Writer) release(settled []entry, version Version) {
	freed := tallyOf(settled)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held.additions -= freed.additions
	w.held.removals -= freed.removals
	w.version = w.version.Merge(version)
	w.changed.Broadcast()
}

// takeRemovals takes all removals out of the batch that is being sent and out of those that wait, so that they can be sent
// first. It also takes out the additions that would then undo their removal.
func (w *Writer) takeRemovals(sending *batch) (removals []*batch, overtaken []entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held.removals == 0 {
		return nil, nil
	}
	w.seal()
	removed := make(map[membershipKey]bool)
	for _, b := range slices.Backward(append([]*batch{sending}, w.sealed...)) {
		own, undoing := b.takeRemovals(removed)
		removals = append(removals, own)
		overtaken = append(overtaken, undoing...)
	}
	slices.Reverse(removals)
	slices.Reverse(overtaken)
	return removals, overtaken
}

// next waits for a batch to send, and returns nil if there will be none. The open batch goes on growing for as long as
// an earlier one is being sent.
func (w *Writer) next() *batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.sealed) == 0 {
		switch {
		case w.open != nil && (w.closed || time.Since(w.open.begun) >= w.options.Interval):
			w.seal()
		case w.closed:
			return nil
		default:
			w.changed.Wait()
		}
	}
	b := w.sealed[0]
	w.sealed[0] = nil
	w.sealed = w.sealed[1:]
	return b
}

// seal ends the open batch, if there is one. The caller holds mu.
func (w *Writer) seal() {
	if w.open != nil {
		w.open.seal()
		w.lastSize = len(w.open.entries)
		w.sealed = append(w.sealed, w.open)
		w.open = nil
		w.changed.Broadcast()
	}
}

// await waits until a condition holds, or the context ends. The caller holds mu.
func (w *Writer) await(ctx context.Context, holds func() bool) error {
	if holds() {
		return nil
	}
	defer context.AfterFunc(ctx, w.wake)()
	for !holds() {
		if err := ctx.Err(); err != nil {
			return err
		}
		w.changed.Wait()
	}
	return nil
}

func (w *Writer) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changed.Broadcast()
}
