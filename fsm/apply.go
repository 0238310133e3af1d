package fsm

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"headcount/fsm/internal/table"
	"headcount/internal/pace"
)

// Status is the outcome of one [Record].
type Status uint8

// The statuses that a machine gives. Their values are in snapshots and in answers to other
// nodes: never renumber them.
const (
	Created      Status = 1 // the membership was not counted, and now is
	Renewed      Status = 2 // the membership was counted, and now expires later
	Unchanged    Status = 3 // the membership already lasts at least as long; also success of an upload op
	Expired      Status = 4 // the expiry has passed: PostgreSQL gets the membership, but it is never counted
	Deleted      Status = 5 // the membership was counted (or the suppression in force), and has ended
	Absent       Status = 6 // there was nothing to delete
	Erased       Status = 7 // every membership of the user ended
	SegmentsFull Status = 8 // refused: the shard has reached its limit of segments, or of upload targets
	OutOfRange   Status = 9 // refused: the expiry is too far in the future for a bucket number

	// The following statuses occur only with ops that need snapshot version 6 or later.
	Suppressed Status = 10 // refused: the user was erased, and is still suppressed
	Emptied    Status = 11 // every membership of the segment ended
	Replaced   Status = 12 // the segment now has the memberships of another segment

	SuppressionsFull Status = 13 // refused: the shard has reached its limit of suppressed users; nobody was erased

	Moved Status = 14 // not applied: a split has given the user to another shard

	Outdated Status = 15 // not applied: the shard has changed since a load was read, or an upload cannot write the segment

	Superseded Status = 16 // not applied: a newer write takes precedence: see ordered.go, erase.go and upload.go
)

// The statuses that only a node gives, to a record whose batch failed. No machine ever does, and
// no log, snapshot or message holds them.
const (
	NotApplied Status = 100 // the record had no effect, and never will
	Unknown    Status = 101 // the record may have been applied, or may still be
	OutboxFull Status = 102 // not applied: PostgreSQL is too far behind
)

// Result is what Apply returns for an entry that carries batches. [Machine.AppendStatuses] returns
// the statuses of their records, which only the leader needs.
type Result struct {
	Index    uint64    // the log index of the entry
	Verdicts []Verdict // one verdict for each batch, in the order of the entry
}

// Apply applies one log entry. It implements [raft.FSM], and only one goroutine may call it. It returns a [Result] for an
// entry of batches, and nil for any other entry.
//
// Apply panics on an entry that it cannot decode. The entry was validated before it was proposed, so either a newer program
// wrote it or the log is damaged. To continue would make the replicas differ.
func (m *Machine) Apply(l *raft.Log) any {
	m.unborn.Wait()
	half := m.halve(l.Index, l.Data)
	m.mu.Lock()
	defer m.mu.Unlock()
	if half != nil {
		m.switchTo(half)
	}
	m.mu.state.isExcluded = m.isExcluded
	result, err := m.mu.state.apply(l.Index, l.Term, l.Data)
	if err != nil {
		panic(fmt.Sprintf("fsm: shard %d cannot apply entry %d: %v (was it written by a newer version?)", m.config.Shard, l.Index, err))
	}
	m.publish()
	if result == nil {
		return nil
	}
	return *result
}

func (st *state) apply(index, term uint64, entry []byte) (*Result, error) {
	d := decoder{data: entry}
	if v := d.byte(); v != commandVersion {
		return nil, fmt.Errorf("%w: version %d", errCommand, v)
	}
	st.rewrites.prepare(st.index)
	var result *Result
	toSweep := sweepMembers
	switch kind := d.byte(); kind {
	case kindBatch:
		var records int
		result, records = st.applyBatches(index, &d)
		toSweep = sweepMembersFor(records)
		pace.Wrote(records)
		if st.division != nil {
			st.divide(dividedPerRecord * records)
		}
	case kindTick:
		now, scheduled := d.seconds(), d.seconds()
		if d.err == nil {
			st.applyTick(Tick{now, scheduled})
		}
	case kindAck:
		if ack := d.uvarint(); d.err == nil {
			st.outbox.copying = term
			st.outbox.acknowledge(min(ack, index))
			st.narrowWindow()
		}
	case kindTrim:
		if before := d.seconds(); d.err == nil {
			st.outbox.trim(before)
		}
	case kindNote:
		if at, note := d.seconds(), d.note(); d.err == nil {
			st.keepNote(at, note)
		}
	case kindSplit:
		d.shard() // Machine.halve has done the work
	case kindSettings:
		if s := d.settings(); d.err == nil {
			st.applySettings(s)
		}
	case kindCopy:
		if s := d.settings(); d.err == nil {
			st.beginCopy(s, index)
		}
	default:
		return nil, fmt.Errorf("%w: kind %d", errCommand, kind)
	}
	st.index = index
	st.outbox.applied(index, term)
	st.fitIndexes()
	st.reclaim(toSweep)
	return result, d.end()
}

func (st *state) applySettings(s Settings) {
	if s.Revision > st.settings.Revision {
		st.settings = s
		st.trimHistory()
		st.narrowWindow()
	}
}

func (st *state) beginCopy(s Settings, index uint64) {
	wasOff := st.settings.OutboxBytesMax == 0
	if st.applySettings(s); wasOff && st.settings.OutboxBytesMax > 0 && st.members > 0 && st.outbox.last() == 0 {
		st.outbox.acked, st.outbox.dropped, st.outbox.reach = index, index, index
	}
}

// narrowWindow drops the acknowledged outbox entries that the settings do not ask to keep.
func (st *state) narrowWindow() {
	st.outbox.narrow(st.settings.OutboxWindowBytesMax, st.settings.OutboxWindowSeconds)
}

// applyBatches applies the batches of one entry, one after the other, and says how many records they had.
func (st *state) applyBatches(index uint64, d *decoder) (result *Result, records int) {
	st.setTime(max(st.time, d.seconds()))
	result = &Result{Index: index}
	news := outboxEntry{index: index, time: st.time, records: st.news[:0]}
	for d.err == nil && len(d.data) > 0 {
		b, rest, err := nextBatch(d.data)
		if d.data, d.err = rest, err; err == nil {
			result.Verdicts = append(result.Verdicts, st.applyBatch(b, index, &news))
			records += b.Count
		}
	}
	if news.rows > 0 {
		st.outbox.append(news)
	}
	st.news = news.records
	return result, records
}

func (st *state) applyBatch(b Batch, index uint64, news *outboxEntry) Verdict {
	if verdict := st.seen(b); verdict != Applied {
		return verdict
	}
	if st.outboxIsFull() && !b.IsReplacement() {
		return Refused
	}
	statuses := slices.Grow(st.statuses[:0], b.Count)
	copies := st.settings.OutboxBytesMax > 0
	rest, owed := b.Records, 0 // rest is not in news yet, and its first owed bytes belong there
	for data := b.Records; len(statuses) < b.Count; {
		next, after, err := st.prefetch(data, b.Count-len(statuses))
		if err != nil {
			panic(fmt.Sprintf("fsm: entry %d holds a batch of %s that was not validated: %v", index, b.Origin, err))
		}
		for i := range next {
			u := &next[i]
			arrived, expiry := Op(u.encoded[0]), u.record.Expiry
			wasAlone := len(st.uploads) == 0 // uploads add to news themselves
			s, isNews := st.applyRecord(u, news)
			verbatim := wasAlone && u.record.Op == arrived && u.record.Expiry == expiry
			statuses = append(statuses, s)
			if isNews = isNews && copies; isNews {
				news.rows++
			}
			if isNews && verbatim {
				owed += len(u.encoded)
				continue
			}
			news.records = append(news.records, rest[:owed]...)
			rest, owed = rest[owed+len(u.encoded):], 0
			if isNews {
				news.records = AppendRecord(news.records, u.record)
			}
		}
		data = after
	}
	st.settle()
	news.records = append(news.records, rest[:owed]...)
	st.statuses = st.remember(b, index, statuses)
	return Applied
}

// applyRecord applies one record and says whether PostgreSQL must hear of it.
func (st *state) applyRecord(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	if !st.lineage.had(u.key, len(st.lineage.cuts)) && u.record.Op.hasUser() {
		return Moved, false
	}
	if u.record.Upload != 0 {
		return st.applyUploaded(u, news)
	}
	if u.record.IsOrdered() {
		return st.applyOrdered(u, news)
	}
	if u.record.Taken != 0 {
		return st.applyTaken(u, news)
	}
	switch u.record.Op {
	case OpPut, OpPutRounded, OpDelete:
		if len(st.uploads) > 0 {
			return st.writeThrough(u, news)
		}
		return st.write(u)
	case OpErase, OpSuppress:
		return st.erase(u)
	}
	st.extended = true
	isRepetition := u.record.Op == OpReplace && u.record.Number <= st.replaced
	if u.record.Op.IsWholeSegment() && !isRepetition {
		st.rewrites.note(news.index, &u.record)
	}
	switch u.record.Op {
	case OpUnsuppress:
		return st.unsuppress(u.key), true // PostgreSQL may have a suppression that a restored shard lacks
	case OpEmpty:
		st.outdate(u.record.Segment, allUploads)
		return st.empty(u.record.Segment), true // PostgreSQL may have expired rows of it
	case OpReplace:
		return Replaced, st.replace(&u.record)
	case OpLoadMember, OpLoadSuppression, OpLoadLifted, OpLoadSegment:
		return st.load(u, news), false
	default:
		panic(fmt.Sprintf("fsm: op %d is decoded but not applied", u.record.Op))
	}
}

func (st *state) keyOf(id []byte) table.Key { return table.KeyOf(st.hashKey[0], st.hashKey[1], id) }

// write applies a put or a delete.
func (st *state) write(u *upcoming) (s Status, isNews bool) {
	switch u.record.Op {
	case OpPut:
		return st.put(u)
	case OpPutRounded:
		return st.putRounded(u)
	default:
		return st.delete(u), true
	}
}

// put holds the membership until the record's expiry. It never shortens a membership.
func (st *state) put(u *upcoming) (s Status, isNews bool) {
	bucket, inReach := u.bucketOfPut()
	if !inReach {
		return OutOfRange, false
	}
	if st.suppressed != nil && st.isSuppressed(u.key) {
		return st.keepOut(u, bucket)
	}
	var p table.Place
	seg, stored := st.find(u, &p)
	counted := stored > st.current
	switch {
	case counted && bucket <= stored:
		// Within one bucket, memory cannot tell which expiry is the later.
		if bucket == stored && !u.wasRounded {
			st.noteRenewal(u, 0)
		}
		return Unchanged, bucket == stored
	case u.record.Expiry <= st.time:
		return Expired, true
	case counted:
		st.noteRenewal(u, bucket-stored)
		st.move(seg, &p, bucket)
		return Renewed, true
	case stored != 0: // expired, but not drained yet
		st.move(seg, &p, bucket)
		return Created, true
	}
	if seg == nil {
		if seg = st.segmentFor(u.record.Segment, u.toDraft); seg == nil {
			return SegmentsFull, false
		}
		st.tableOf(u.key).Find(&p, u.key, seg.number)
	}
	st.hold(seg, &p, bucket)
	return Created, true
}

func (st *state) delete(u *upcoming) Status {
	var p table.Place
	seg, stored := st.find(u, &p)
	if stored == 0 {
		return Absent
	}
	st.tableOf(u.key).Remove(&p)
	st.end(seg, p.Membership)
	if stored <= st.current {
		return Absent
	}
	return Deleted
}
