package pgsink

import (
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pglayout"
)

// The parent's job has its snapshot before the child erases anybody, unless it has a new leader.
func TestAChildOvertakesTheJobOfItsParent(t *testing.T) {
	t.Parallel()
	for _, leaders := range []string{"stay", "change"} {
		t.Run(leaders, func(t *testing.T) {
			n := newNight(t)
			n.write(append(copytest.Listing("list", 1, 9, farOff), put("u3", "other", farOff))...)
			n.write(copytest.Listing(copytest.Draft, 2, 14, farOff)...)
			n.settle()
			release := n.hold(replace("list", copytest.Draft))
			n.Await(`EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'FETCH%' AND state = 'idle in transaction')`)
			split := n.write(put("u20", "list", farOff))

			child, stream := copytest.NewLog(1), Stream{testStream.Incarnation, 1}
			child.Last, child.PartCount, child.Parents = split, 2, map[uint32]uint64{0: split}
			child.Now.Store(copytest.Epoch)
			write := func(rows ...fsm.Record) {
				n.model.Apply(rows)
				child.Append(rows...)
			}
			stop := lead(t, n.sink, stream, child)
			write(erase("u11"), erase("u20"), erase("u12"), put("u12", "list", farOff-1), end("u13", "list"), end("u3", "other"))
			n.hear("u3 left removed")
			if leaders == "change" {
				stop()
				lead(t, n.sink, stream, child)
			}
			write(erase("u14"), put("bob", "other", farOff))
			n.hear("bob entered")
			release()
			if leaders == "change" {
				n.stop()
				n.lead(n.sink, 0)
			}
			child.Drain(t)
			n.settle()
			n.Await(`NOT EXISTS (SELECT FROM headcount_timers WHERE id IN ('u11', 'u14', 'u20') AND due > 0)`)
		})
	}
}

// Older disks have a replacement only in the cluster's document, so their shard gets it anew. Its leader's document lags.
func TestAPendingReplacementIsNotCopiedTwice(t *testing.T) {
	t.Parallel()
	url, want := pgtest.NewDatabase(t), memberships{}
	sink, pending, later := mustOpen(t, url, testOptions(t)), replace("list", "own"), replace("next", "list")
	pending.Number, later.Number = 5, 6
	for _, entries := range [][]fsm.Record{{pending}, {pending, later}} {
		log := copytest.NewLog(1)
		log.Unheard = pending.Number
		log.Append(copytest.Listing("own", 1, 3, farOff)...)
		stop := lead(t, sink, testStream, log)
		log.Drain(t)
		for _, r := range entries {
			log.Append(r)
			log.Drain(t)
		}
		stop()
	}
	want.Apply(copytest.Listing("next", 1, 3, farOff))
	copytest.RequireEqual(t, usersTable(t, url), want)
}

func TestAReplacementThatIsLeftOutCountsAsIncomplete(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	sink, doubtful := mustOpen(t, url, testOptions(t)), replace("list", "own")
	doubtful.Number = 1
	for _, r := range []fsm.Record{put("ann", "list", farOff), doubtful} {
		log := copytest.NewLog(1)
		log.Unheard = doubtful.Number
		log.Append(copytest.Listing("own", 1, 3, farOff)...)
		stop := lead(t, sink, testStream, log)
		log.Drain(t)
		log.Append(r)
		log.Drain(t)
		stop()
	}
	tx, err := pgtest.Connect(t, url).Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if ledger, err := pglayout.ReadLedger(t.Context(), tx); err != nil || !ledger["list"].IsMidway() {
		t.Errorf("the receipts are %v, %v", ledger, err)
	}
}
