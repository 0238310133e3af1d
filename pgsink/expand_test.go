package pgsink

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// TestSmallSegmentsFold: hundreds of changes of whole segments, with erasures and puts between them, are one flush.
func TestSmallSegmentsFold(t *testing.T) {
	t.Parallel()
	const segments = 300
	url := pgtest.NewDatabase(t)
	s, outbox, model := mustOpen(t, url, testOptions(t)), copytest.NewLog(1), memberships{}
	outbox.EntriesMax = 10 * segments
	write := func(rows ...fsm.Record) {
		model.Apply(rows)
		outbox.Append(rows...)
	}
	catchUp := func() {
		stop := lead(t, s, testStream, outbox)
		defer stop()
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	}
	for i := range segments {
		write(put("u", copytest.SegmentName(i), 9), put(fmt.Sprint("u", i), copytest.SegmentName(i), 5), put(fmt.Sprint("v", i), fmt.Sprint("draft", i), 7))
	}
	catchUp()
	for i := range segments {
		title, draft := copytest.SegmentName(i), fmt.Sprint("draft", i)
		write(put("u", draft, 2), put(fmt.Sprint("v", i), draft, int64(i)))
		write([]fsm.Record{empty(title), replace(title, draft)}[i%2])
		write(erase(fmt.Sprint("v", i+i%3)), put("after", title, 1))
	}
	catchUp()
	copytest.RequireEqual(t, usersTable(t, url), model)
	if flushes := s.Status().Flushes; flushes != 2 {
		t.Errorf("%d flushes, want one for the members and one for the changes", flushes)
	}
}

// splitLog is the outbox of a shard that gave some users to another at an entry.
type splitLog struct {
	*copytest.Log
	at uint64
}

func (l splitLog) Owns(entry uint64, id []byte) bool { return entry < l.at || string(id) != "moved" }

// TestASplitBetweenChanges: in one batch, each change reaches the users that the shard had at its entry.
func TestASplitBetweenChanges(t *testing.T) {
	t.Parallel()
	url, l := pgtest.NewDatabase(t), copytest.NewLog(1)
	l.EntriesMax = 4
	l.Append(put("moved", "a", 1), put("moved", "b", 2), put("stays", "a", 3), put("stays", "b", 4))
	l.Append(empty("a"))
	outbox := splitLog{l, l.Append(empty("b"))}
	l.Append(put("stays", "a", 5))
	lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", l.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), memberships{{"moved", "b"}: 2, {"stays", "a"}: 5})
}

// TestSmallAndLargeSegmentsKeepTheirOrder: in a backlog, changes that fold alternate with those that need a job.
func TestSmallAndLargeSegmentsKeepTheirOrder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url, o := pgtest.NewDatabase(t), testOptions(t)
	o.FlushRowsMax = 16
	s, outbox, model := mustOpen(t, url, o), copytest.NewLog(1), memberships{}
	outbox.EntriesMax = 16
	draw := rand.New(rand.NewPCG(3, 4))
	for range testenv.Rounds[uint64](t, 60, 20) {
		for range 20 {
			rows := copytest.RandomEntry(draw, 1+draw.IntN(4))
			model.Apply(rows)
			outbox.Append(rows...)
		}
		stop := lead(t, s, testStream, outbox)
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		stop()
		copytest.RequireEqual(t, usersTable(t, url), model)
	}
}
