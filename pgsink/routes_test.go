package pgsink

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/pgsink/internal/writer"
)

// What the models need to take every route of package writer.

// modelOptions let a few rows take the routes of thousands.
func modelOptions(t *testing.T, rowsMax int) Options {
	o := testOptions(t)
	o.FlushRowsMax, o.pieceRows = rowsMax, 8
	return o
}

// modelFaults fail one commit in fifty, and refuse one row in two hundred unless it is written by itself.
const modelFaults = `
CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'planned' USING ERRCODE = TG_ARGV[0]; END $$;
CREATE CONSTRAINT TRIGGER fail AFTER UPDATE ON headcount_cursor INITIALLY DEFERRED
    FOR EACH ROW WHEN (random() < 0.02) EXECUTE FUNCTION fail('53100');
CREATE TRIGGER refuse BEFORE INSERT ON users
    FOR EACH ROW WHEN (random() < 0.005 AND current_query() NOT LIKE '%one_by_one%') EXECUTE FUNCTION fail('23514')`

// Of every 50 rounds, those from firstRenewal to lastRenewal each renew a part of one list.
const firstRenewal, lastRenewal = 44, 48

// modelEntry returns the records of a round, and whether all earlier ones should be copied first. Every 50 rounds have
// changes among few users, then writes of many, which can overlap, and then a new list and its renewals,
// in one entry and in several.
func modelEntry(draw *rand.Rand, round int, expiry func() int64) (records []fsm.Record, drainFirst bool) {
	list, first := copytest.SegmentName(round/50%3), round/50*100
	switch phase := round % 50; {
	case phase < 28:
		records = copytest.RandomEntry(draw, 1+draw.IntN(12))
	case phase < 42:
		drainFirst = phase == 28 && round%200 != 78 // now and then they may meet a job
		records = copytest.RandomRows(draw, 1+draw.IntN(24))
		for i := range records {
			if i%4 == 0 { // these recur within a batch
				records[i].ID = fmt.Append(nil, "user-1-hot", draw.IntN(2))
			} else {
				records[i].ID = fmt.Append(records[i].ID, "-", draw.IntN(40))
			}
		}
	case phase == 42:
		return copytest.Listing(list, first, first+40, farOff), true
	case phase == 43:
		removal := end(fmt.Sprint("u", first+draw.IntN(10)), list)
		return append([]fsm.Record{removal}, copytest.Listing(list, first, first+42, farOff+1)...), true
	case phase <= lastRenewal: // each removes a member whom the next one puts back
		from := first + 10 + (phase-firstRenewal)*8
		return append(copytest.Listing(list, from, from+11, farOff+int64(phase)), end(fmt.Sprint("u", from+12), list)), phase == firstRenewal
	default:
		return []fsm.Record{put("ann", "small", farOff), empty("small")}, true
	}
	for i := range records {
		if records[i].Op == fsm.OpPut {
			records[i].Expiry = expiry()
		}
	}
	return records, drainFirst
}

// modelGoesOn is true for the rounds that are wanted, and then for as long as a route has not been taken that is not optional.
func modelGoesOn(t *testing.T, round, wanted int, chunks bool, nodes []*Sink, optional ...writer.Route) bool {
	t.Helper()
	if round < wanted || round%50 != 0 {
		return true
	}
	routes := slices.DeleteFunc(slices.Clone(writer.Routes), func(r writer.Route) bool {
		taken := slices.ContainsFunc(nodes, func(s *Sink) bool { return s.stats.routes[r].Load() > 0 })
		return taken || r == writer.Chunked && !chunks || slices.Contains(optional, r)
	})
	if len(routes) > 0 && round >= 3000 {
		t.Fatalf("these routes were never taken: %s", routes)
	}
	t.Logf("after %d rounds, the routes %s are missing", round, routes)
	return len(routes) > 0
}
