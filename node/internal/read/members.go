package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/internal/errcode"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/write"
	"headcount/pg/memberlists"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// listsMax bounds the lists that are beginning, because each adds up all counts before package memberlists can refuse it. It is more
// than that package admits.
const listsMax = 72

var errListsBusy = &fault.Busy{Reason: memberlists.ErrBusy.Error(), RetryAfter: time.Second}

// Members lists users from a snapshot of PostgreSQL, once the shards' outboxes show that the snapshot is fresh enough.
// However old the snapshot is, the users are checked against the cluster's memory, as in a linearizable read.
func (rd *Reader) Members(ctx context.Context, r Freshness, q memberlists.Query, notice Notice) (*memberlists.List, error) {
	if rd.MemberLists == nil {
		return nil, errNoCopy
	}
	if err := rd.checkUndoubted(); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(q.Expr.Operands.Names(audience.Segment), draft.OfClient) {
		return nil, &fault.Invalid{Reason: "the temporary segment of an import cannot be listed: list the segment once the import has replaced it"}
	}
	if !rd.listing.TryAcquire(1) {
		return nil, errListsBusy
	}
	defer rd.listing.Release(1)
	began, certain := rd.Clock.Certain()
	r.Linearizable = r.Linearizable || !certain // entries have no time then, so nothing says how old a copy is that lacks them
	least, err := rd.await(r)
	if err != nil {
		return nil, err
	}
	at := rd.Clock.Now()
	view, latest, err := rd.viewOf(q.Expr.Operands)
	if err != nil {
		return nil, err
	}
	if err := rd.checkRecovered(q.Expr.Operands); err != nil {
		return nil, err
	}
	if err := q.CheckExclusions(view.Sizes); err != nil {
		return nil, err
	}
	needed, acked := neededFor(r, least), make(map[uint32]uint64)
	hurry := sync.OnceFunc(func() { rd.hurryCopy(ctx) })
	judge := func(ctx context.Context, snapshot pglayout.Progress) (_ memberlists.View, err error) {
		check := &listCheck{rd, q.Expr.Operands, snapshot, notice, at, including(latest, snapshot)}
		view.Memory, view.Auditor = check, check
		view.Age, err = rd.judge(ctx, backlogOf{Progress: snapshot, Operands: q.Expr.Operands}, needed, acked, latest...)
		if errors.Is(err, memberlists.ErrBehind) {
			hurry()
		}
		view.At = at - int64(view.Age/time.Second) // at a later instant, it would miss those whose renewals the copy still lacks
		if r.Linearizable {
			view.At = min(began, at)
		}
		return view, err
	}
	incarnation := rd.Document.Newest().Birth.Incarnation
	list, err := rd.MemberLists.List(ctx, q, incarnation, judge)
	if errors.Is(err, memberlists.ErrReplaced) { // nothing of a page has been sent
		list, err = rd.MemberLists.List(ctx, q, incarnation, judge)
	}
	switch {
	case err == nil:
		return list, nil
	case errors.Is(err, errNoCopy), errors.As(err, new(*audience.EmptyExclusion)):
		return nil, err
	case errors.Is(err, memberlists.ErrIncomplete):
		return nil, incomplete(err)
	case errors.Is(err, memberlists.ErrAfter):
		return nil, &fault.Invalid{Reason: err.Error()}
	case errors.Is(err, memberlists.ErrBusy):
		return nil, errListsBusy
	}
	return nil, &fault.Behind{Reason: "nobody was listed: " + pgurl.Discreet(err)}
}

// repairTime is the Retry-After of a list that only an operator can make whole. It is longer than clients wait, so that a sync
// gives up its round, and takes out those who have opted out.
const repairTime = 5 * time.Minute

// checkUndoubted refuses a read of users while this node serves no cluster, or one that may lack erasures.
func (rd *Reader) checkUndoubted() error {
	if _, err := rd.Shards.Born(); err != nil {
		return err
	}
	why := rd.Shards.Doubt()
	if why == nil {
		return nil
	}
	refusal := &fault.Behind{Code: why.Code, Reason: why.Reason, RetryAfter: why.RetryAfter}
	if why.Code == errcode.ResyncNeeded {
		refusal.RetryAfter = repairTime
	}
	return refusal
}

// checkRecovered refuses a list with a segment that a recovery may have left half changed.
func (rd *Reader) checkRecovered(operands audience.Operands) error {
	incomplete := rd.Document.Newest().Copy.Incomplete
	titles := slices.DeleteFunc(incomplete.Titles(), func(title string) bool { return title != "" && !operands.Match(title) })
	if len(titles) == 0 {
		return nil
	}
	which := "one of its segments" // the empty title stands for any
	if title := titles[len(titles)-1]; title != "" {
		which = fmt.Sprintf("segment %q", title)
	}
	return &fault.Behind{Reason: "nobody was listed: a recovery may have left " + which + " half emptied or replaced: " +
		"import it again with --replace, and see the finding segment-incomplete in headcount status"}
}

// incomplete refuses a list that a caller could accept.
func incomplete(cause error) error {
	refusal := &fault.Behind{Code: errcode.ListIncomplete, Reason: "nobody was listed: " + cause.Error() +
		"; to accept that, give --allow-incomplete to a command that prints the list, or allow_incomplete=true to the API"}
	if !errors.Is(cause, memberlists.ErrBehind) {
		refusal.RetryAfter = repairTime
	}
	return refusal
}

// viewOf returns what the cluster knows about the segments of some operands, and a version with all acknowledged writes.
func (rd *Reader) viewOf(operands audience.Operands) (view memberlists.View, latest []write.ShardIndex, _ error) {
	counts, err := fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) ([]SegmentCount, error) {
		latest = least.version()
		return c.unsortedCounts(least)
	})
	state := rd.Document.Newest()
	view = memberlists.View{Now: rd.Clock.Now, BucketSeconds: state.Birth.BucketSeconds, Sizes: make(map[string]int64)}
	if check := state.Copy.Check; check.More || slices.ContainsFunc(check.Differing, operands.Concern) {
		view.Doubt = memberlists.ErrDiffers
	}
	for _, s := range counts {
		if operands.Match(s.Title) {
			view.Sizes[s.Title] = s.UsersCount
		}
		view.Memberships += s.UsersCount
	}
	return view, latest, err
}

// including adds to a version all that a snapshot has.
func including(version []write.ShardIndex, snapshot pglayout.Progress) []write.ShardIndex {
	version = slices.Clone(version)
	for shard, at := range snapshot {
		version = append(version, write.ShardIndex{Shard: shard, Index: at.Begun})
	}
	return version
}

var errNoCopy = &fault.Refused{Reason: "members are listed from PostgreSQL, because the cluster keeps no IDs, but this node has no PostgreSQL: " +
	"set postgres.url on all nodes, and write the memberships again"}

// judge returns the age of a snapshot, and a [memberlists.ErrBehind] if a later one is needed.
//
// A cursor stops at the last entry that had rows, so it cannot be compared with a version:
// the question is whether the first entry that the snapshot lacks is a needed one.
//
// If the snapshot has a replacement from one shard, that shard's answer includes it, and [core.cover] makes all others
// include it too. So each shard from which the snapshot lacks it finds it in its backlog.
//
// acked keeps what the shards have first said that PostgreSQL has. The first snapshot may be a moment older than that,
// but a later one only if PostgreSQL was set back. The shards' answers also include seen, which the snapshot may lack.
func (rd *Reader) judge(ctx context.Context, q backlogOf, needed []write.ShardIndex, acked map[uint32]uint64, seen ...write.ShardIndex) (age time.Duration, _ error) {
	backlogs, err := fresh(rd, Freshness{Min: including(slices.Concat(needed, seen), q.Progress)}, func(c *core, least floor) (map[uint32]backlog, error) {
		all := make(map[uint32]backlog)
		age = max(0, rd.Age(time.Now()))
		return all, backlogQuery.askAll(ctx, c, least, q, func(b backlog) { all[b.Shard] = b }, q.Operands...)
	})
	if err != nil {
		return 0, err
	}
	for _, b := range backlogs {
		acked[b.Shard] = cmp.Or(acked[b.Shard], b.Acked)
	}
	var lost error
	for _, b := range backlogs {
		if b.Dropped || q.Progress[b.Shard].Done < acked[b.Shard] || q.Progress[b.Shard].Resynced < rd.Document.Newest().NotedResync(b.Shard) {
			lost = memberlists.Lacking("it has lost writes of shard %d", b.Shard)
		}
		switch {
		case b.Off:
			return 0, errNoCopy
		case b.Changes, slices.ContainsFunc(q.Progress[b.Shard].Held, q.Operands.Match):
			return 0, fmt.Errorf("%w: a segment of this list is still being emptied or replaced there", memberlists.ErrBehind)
		case b.First > 0:
			age = max(age, time.Duration(rd.Clock.Now()-b.Since)*time.Second)
		}
	}
	if lost != nil {
		return age, lost
	}
	lacks := func(shard uint32, index uint64) bool {
		return backlogs[shard].First > 0 && backlogs[shard].First <= index
	}
	for _, n := range needed {
		missing := lacks(n.Shard, n.Index)
		for parent, index := range backlogs[n.Shard].Parents {
			missing = missing || n.Index > 0 && lacks(parent, index)
		}
		if missing {
			return age, memberlists.Lacking("it lacks writes of shard %d that this read must include", n.Shard)
		}
	}
	return age, nil
}

// OldestUncopied returns the time of the first acknowledged write that a database lacks, or math.MaxInt64.
func (rd *Reader) OldestUncopied(ctx context.Context, at pglayout.Progress) (int64, error) {
	return fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) (int64, error) {
		oldest, known := int64(math.MaxInt64), true
		err := backlogQuery.askAll(ctx, c, least, backlogOf{Progress: at}, func(b backlog) {
			if known = known && !b.Off && !b.Dropped; b.First > 0 {
				oldest = min(oldest, b.Since)
			}
		})
		if err == nil && !known {
			err = errors.New("PostgreSQL lacks writes that the cluster no longer holds for copying")
		}
		return oldest, err
	})
}

// backlogOf asks a shard what a snapshot of PostgreSQL lacks.
type backlogOf struct {
	Progress pglayout.Progress
	Operands audience.Operands `codec:"Titles"`
	Erasures bool              `json:",omitempty"` // in place of both: the last erasure that PostgreSQL has not acknowledged

	OnlyChanges bool `json:",omitempty"` // only Changes and Dropped are needed
}

type backlog struct {
	fsm.Backlog
	Shard   uint32
	Acked   uint64
	Off     bool              // the shard keeps no outbox
	Parents map[uint32]uint64 // see [fsm.Machine.OutboxAfter]
}

var backlogQuery = query[backlogOf, backlog]{peers.KindBacklog, 3 * peers.AttemptTimeout, func(ctx context.Context, rd *Reader, r *replica.Replica, q backlogOf) (backlog, error) {
	cursor := q.Progress[r.Shard].Reached()
	if q.OnlyChanges {
		if changes, known := r.Machine.Rewritten(cursor, q.Operands); known {
			return backlog{Backlog: fsm.Backlog{Changes: changes}}, nil
		}
	}
	if q.Erasures {
		cursor, q.Operands = r.Machine.OutboxAcked(), audience.Segments("") // without a title, no entry is read
	}
	b, err := rd.backlogs[r.Shard].Read(ctx, r.Machine, cursor, q.Operands)
	if q.Erasures && b.Dropped { // more was acknowledged meanwhile
		b.Erasure = r.Machine.OutboxLast()
	}
	return backlog{b, r.Shard, r.Machine.OutboxAcked(), r.Machine.Stats().Settings.OutboxBytesMax == 0, r.Machine.OutboxAfter()}, err
}}
