package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/api/internal/consistency"
	"headcount/api/internal/encode"
	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/metric"
	"headcount/internal/record"
	"headcount/internal/saved"
	"headcount/node"
	"headcount/pg/feed"
)

// town is a service that is a plain map of memberships: what a cluster looks like
// from the outside. It has two shards, by the last byte of the ID. It is its own reporter.
type town struct {
	hasOldNode bool

	now         time.Time
	segmentsMax int

	// refuse may give a record a status or an error in the map's place; 0 and nil let it be.
	refuse func(r fsm.Record) (fsm.Status, error)
	// readErr is returned by every read.
	readErr error
	// timeErr is returned by CheckTime.
	timeErr error
	// age is how old local reads may be.
	age time.Duration
	// nodesErr is returned by Join, Leave, Watch and Unwatch.
	nodesErr error
	// overlapping, if set, is called by Overlap and Audience, and fails them.
	overlapping func(ctx context.Context) error
	// polling, if set, is called by Changes.
	polling func(ctx context.Context, q feed.Query)
	// protected are the protected segments in the status.
	protected record.Titles
	// step is returned by ExpiryStep.
	step record.Step
	// throttling, if set, is asked whether a request with so many additions is still ahead of the copy.
	throttling func(additions int) bool
	// panicking users make the town panic.
	panicking string

	mu struct {
		sync.Mutex
		ready       bool // counts were, when last asked
		memberships map[membershipKey]int64
		counts      map[string]int64 // of memberships, by segment
		indexes     [2]uint64
		chunks      []int // the size of each WriteAll
		reads       []node.Read
		ticks       []townTick // oldest first
		nodes       map[string]string
		saved       townSaved
	}
}

// townTick is what the town counted at one tick.
type townTick struct {
	at        int64
	counts    map[string]int64
	countedAt int64 // 0: in time
}

type membershipKey struct{ id, segment string }

// newTown is a town without people, at a fixed time.
func newTown() *town {
	t := &town{now: time.Unix(1_760_000_000, 0), segmentsMax: 1000}
	t.mu.memberships = map[membershipKey]int64{}
	t.mu.counts = map[string]int64{}
	t.mu.saved.definitions = map[string]saved.Definition{}
	t.mu.nodes = map[string]string{}
	return t
}

// server returns a server of the API that nobody has connected to.
func (t *town) server() *Server { return New(t, t, Options{Now: t.clock}.withDefaults()) }

func (t *town) clock() time.Time { return t.now }

func (t *town) Write(r fsm.Record) (fsm.Status, node.ShardIndex, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	status, err := t.apply(r)
	return status, t.shardIndex(r, status, err), err
}

func (t *town) Submit(r fsm.Record, then node.Then) {
	t.mayPanic(r)
	r.ID, r.Segment = bytes.Clone(r.ID), bytes.Clone(r.Segment)
	go func() { then(t.Write(r)) }()
}

func (t *town) WriteAll(records []fsm.Record, statuses []fsm.Status) ([]node.ShardIndex, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.chunks = append(t.mu.chunks, len(records))
	var reached consistency.Token
	var first error
	for i, r := range records {
		status, err := t.apply(r)
		statuses[i] = status
		if part := t.shardIndex(r, status, err); part.Index > 0 {
			reached = reached.Merge(part)
		}
		first = cmp.Or(first, err)
	}
	return reached, first
}

func (t *town) Empty(title []byte) (fsm.Status, []node.ShardIndex, error) {
	status := fsm.Absent
	for key := range t.snapshot() {
		if key.segment == string(title) {
			t.Write(fsm.Record{Op: fsm.OpDelete, ID: []byte(key.id), Segment: title})
			status = fsm.Emptied
		}
	}
	return status, nil, nil
}

func (t *town) Replace(title, with, _ []byte) ([]node.ShardIndex, error) {
	t.Empty(title)
	for key, expiry := range t.snapshot() {
		if key.segment == string(with) {
			t.Write(fsm.Record{Op: fsm.OpPut, ID: []byte(key.id), Segment: title, Expiry: expiry})
		}
	}
	_, reached, err := t.Empty(with)
	return reached, err
}

func (t *town) shardIndex(r fsm.Record, status fsm.Status, err error) node.ShardIndex {
	if err != nil || !encode.IsDone(status) {
		return node.ShardIndex{}
	}
	shard := r.ID[len(r.ID)-1] % 2
	t.mu.indexes[shard]++
	return node.ShardIndex{Shard: uint32(shard), Index: t.mu.indexes[shard]}
}

func (t *town) apply(r fsm.Record) (fsm.Status, error) {
	t.mayPanic(r)
	if t.refuse != nil {
		if status, err := t.refuse(r); status != 0 || err != nil {
			return status, err
		}
	}
	key := membershipKey{string(r.ID), string(r.Segment)}
	old, held := t.mu.memberships[key]
	held = held && old > t.now.Unix()
	switch {
	case r.Op == fsm.OpErase:
		for k := range t.mu.memberships {
			if k.id == key.id {
				t.end(k)
			}
		}
		return fsm.Erased, nil
	case r.Op == fsm.OpUnsuppress:
		return fsm.Absent, nil
	case r.Op == fsm.OpDelete && held:
		t.end(key)
		return fsm.Deleted, nil
	case r.Op == fsm.OpDelete:
		return fsm.Absent, nil
	case held && r.Expiry <= old:
		return fsm.Unchanged, nil
	case !held && r.Expiry <= t.now.Unix():
		return fsm.Expired, nil
	}
	if t.mu.counts[key.segment] == 0 && len(t.mu.counts) >= t.segmentsMax {
		return fsm.SegmentsFull, nil
	}
	t.mu.memberships[key] = r.Expiry
	if held {
		return fsm.Renewed, nil
	}
	t.mu.counts[key.segment]++
	return fsm.Created, nil
}

// holdPut has the one put that comes wait until release is closed. arrived is closed when it is there.
func (t *town) holdPut() (arrived, release chan struct{}) {
	arrived, release = make(chan struct{}), make(chan struct{})
	t.refuse = func(r fsm.Record) (fsm.Status, error) {
		if r.Op == fsm.OpPut {
			close(arrived)
			<-release
		}
		return 0, nil
	}
	return arrived, release
}

func (t *town) mayPanic(r fsm.Record) {
	if t.panicking != "" && string(r.ID) == t.panicking {
		panic("the town hall burns")
	}
}

func (t *town) end(key membershipKey) {
	delete(t.mu.memberships, key)
	if t.mu.counts[key.segment]--; t.mu.counts[key.segment] == 0 {
		delete(t.mu.counts, key.segment)
	}
}

func (t *town) read(r node.Read) error {
	r.Min = slices.Clone(r.Min)
	t.mu.reads = append(t.mu.reads, r)
	return t.readErr
}

func (t *town) Counts(r node.Read) (*node.CountsView, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.listed(r, t.mu.counts)
}

func (t *town) CheckTime() error { return t.timeErr }

func (t *town) CheckTimely(_, _ time.Time) error { return nil }

func (t *town) LateMax() time.Duration { return 10 * time.Second }

func (t *town) ExpiryStep() record.Step { return t.step }

func (t *town) Protected() record.Titles { return "optout\n" }

func (t *town) Throttle(_ []node.ShardIndex, additions int) (isAhead func() bool) {
	if t.throttling == nil {
		return nil
	}
	return func() bool { return t.throttling(additions) }
}

func (t *town) Age(time.Time) time.Duration { return t.age }

func (t *town) UserAge([]byte) time.Duration { return t.age }

// ReadyCounts has them ready every other time.
func (t *town) ReadyCounts() (view *node.CountsView, ready bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.ready = !t.mu.ready; !t.mu.ready {
		return nil, false
	}
	view, err := t.listed(node.Read{}, t.mu.counts)
	return view, err == nil
}

func (t *town) CountsAt(r node.Read, at int64) (*node.CountsView, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.listed(r, t.countsAt(at))
}

// countsAt counts who will still be there at an instant, in the segments that have
// anybody. It is called with mu held, as listed is.
func (t *town) countsAt(at int64) map[string]int64 {
	counts := map[string]int64{}
	for key, expiry := range t.mu.memberships {
		if expiry > max(at, t.now.Unix()) {
			counts[key.segment]++
		}
	}
	return counts
}

func (t *town) Forecast(r node.Read, title []byte, until, step int64) ([]node.Point, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var points []node.Point
	for at := t.now.Unix(); at == t.now.Unix() || at <= until; at += step {
		points = append(points, node.Point{At: at, UsersCount: t.countsAt(at)[string(title)]})
	}
	return points, t.read(r)
}

func (t *town) History(r node.Read, title []byte, from, to int64) ([]node.Point, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var points []node.Point
	for _, tick := range t.mu.ticks {
		if from <= tick.at && tick.at <= to {
			points = append(points, node.Point{At: tick.at, UsersCount: tick.counts[string(title)], CountedAt: tick.countedAt})
		}
	}
	return points, t.read(r)
}

func (t *town) Overlap(ctx context.Context, r node.Read, titles []string) (node.Overlap, error) {
	if t.overlapping != nil {
		return node.Overlap{}, t.overlapping(ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	o := node.Overlap{Segments: make([]node.SegmentCount, len(titles))}
	for i, title := range titles {
		o.Segments[i].Title = title
	}
	in := map[string]int{} // by user: in how many of them
	for key := range t.mu.memberships {
		for i, title := range titles {
			if title == key.segment {
				o.Segments[i].UsersCount++
				in[key.id]++
			}
		}
	}
	for _, n := range in {
		o.Union++
		if n == len(titles) {
			o.Intersection++
		}
	}
	return o, t.read(r)
}

func (t *town) Audience(ctx context.Context, r node.Read, e audience.Expr, at int64, rank bool) (node.Audience, error) {
	if t.overlapping != nil {
		return node.Audience{}, t.overlapping(ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	in := func(id, segment string) bool {
		return t.mu.memberships[membershipKey{id, segment}] > max(at, t.now.Unix())
	}
	users, segments, sizes := map[string]bool{}, map[string]int64{}, t.countsAt(at)
	for key := range t.mu.memberships {
		if in(key.id, key.segment) && e.Root.Includes(func(i int) bool { return t.isIn(t.mu.memberships, key.id, e.Operands[i], max(at, t.now.Unix())) }) {
			users[key.id] = true
			if rank {
				segments[key.segment]++
			}
		}
	}
	ranked, err := t.listed(r, segments)
	empty := slices.DeleteFunc(slices.Clone(e.Operands), func(o audience.Operand) bool { return o.Kind == audience.Sample || o.SizeIn(sizes) > 0 })
	return node.Audience{UsersCount: int64(len(users)), Empty: empty, Segments: ranked.Segments}, err
}

// Users refuses more than 100,000 memberships, as a node does.
func (t *town) Users(_ context.Context, r node.Read, ids [][]byte, prefix string) (users [][]fsm.Membership, _ error) {
	room := cmp.Or(r.MembershipsMax, 100_000)
	for _, id := range ids {
		memberships, err := t.User(r, id)
		if err != nil {
			return nil, err
		}
		memberships = slices.DeleteFunc(memberships, func(m fsm.Membership) bool { return !strings.HasPrefix(m.Segment, prefix) })
		if room -= len(memberships); room < 0 {
			return nil, &node.Invalid{Reason: "too many memberships"}
		}
		users = append(users, memberships)
	}
	return users, nil
}

func (t *town) listed(r node.Read, counts map[string]int64) (*node.CountsView, error) {
	segments := []node.SegmentCount{}
	for title, count := range counts {
		segments = append(segments, node.SegmentCount{Title: title, UsersCount: count})
	}
	slices.SortFunc(segments, func(a, b node.SegmentCount) int {
		return cmp.Or(cmp.Compare(b.UsersCount, a.UsersCount), cmp.Compare(a.Title, b.Title))
	})
	body, err := json.Marshal(segments)
	return &node.CountsView{Body: append(body, '\n'), Segments: segments}, cmp.Or(t.read(r), err)
}

func (t *town) Count(r node.Read, title []byte) (int64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.counts[string(title)], t.read(r)
}

func (t *town) CountAtOnce(title []byte) (int64, error) { return t.Count(node.Read{}, title) }

func (t *town) User(r node.Read, id []byte) ([]fsm.Membership, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var memberships []fsm.Membership
	for key, expiry := range t.mu.memberships {
		if key.id == string(id) {
			memberships = append(memberships, fsm.Membership{Segment: key.segment, Expiry: expiry})
		}
	}
	slices.SortFunc(memberships, func(a, b fsm.Membership) int { return cmp.Compare(a.Segment, b.Segment) })
	return memberships, t.read(r)
}

func (t *town) Cluster() node.Status {
	return node.Status{AnsweredBy: "n1", ProtectedSegments: t.protected}
}

func (t *town) Join(id, address string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodesErr == nil {
		t.mu.nodes[id] = address
	}
	return t.nodesErr
}

func (t *town) Leave(id string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, member := t.mu.nodes[id]; t.nodesErr == nil && !member {
		return &node.NotFound{Reason: fmt.Sprintf("node %q is not in the cluster", id)}
	}
	delete(t.mu.nodes, id)
	return t.nodesErr
}

func (t *town) Split(int) error { return t.nodesErr }

func (t *town) Set(_, _ string, _ bool) error { return t.nodesErr }

func (t *town) Backup(node.Read) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(fmt.Sprint(t.snapshot()))), t.readErr
}

func (t *town) Resync(force bool) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(fmt.Sprintln("forced:", force))), t.readErr
}

func (t *town) PlanResync(force bool) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(fmt.Sprintln("planned, forced:", force))), t.readErr
}

func (t *town) Weaknesses() []string { return t.Ready().Reasons }

func (t *town) Ready() Readiness {
	if t.readErr != nil {
		return Readiness{Reasons: []string{t.readErr.Error()}, Warnings: []string{"the \"clock\" is off"}}
	}
	return Readiness{Ready: true}
}

func (t *town) Collect(ch chan<- prometheus.Metric) { metric.Shards.Send(ch, 3) }

// snapshot is a copy of all memberships.
func (t *town) snapshot() map[membershipKey]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.mu.memberships)
}

func (t *town) chunkSizes() []int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.mu.chunks)
}

// lastRead returns the latest read since the last call that asked for any freshness. Those for a warning ask for none.
func (t *town) lastRead() (last node.Read) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.mu.reads {
		if r.Linearizable || len(r.Min) > 0 {
			last = r
		}
	}
	t.mu.reads = nil
	return last
}
