package pgsink

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The members of a list are renewed in the order in which they were written. One has expired, one is removed first, and one is new.
func TestRenewingAListIsHeapOnly(t *testing.T) { // not parallel: any snapshot of the server keeps pages from being pruned
	const members = 10_000
	url, outbox, model, now := newDatabase(t), newLog(1), memberships{}, time.Now().Unix()
	lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
	first := append(listing("list", 1, members, now+day), put("expired", "list", now-day), put("removed", "list", now+3*day))
	second := slices.Insert(listing("list", 0, members, now+2*day), 0, end("removed", "list"), put("removed", "list", now+2*day), put("expired", "list", now+day))
	model.apply(slices.Concat(first, second))
	outbox.append(first...)
	eventually(t, "the outbox drained", outbox.isDrained)
	pages := query[int](t, url, `SELECT pg_relation_size('users') / 8192`)
	outbox.append(second...)
	eventually(t, "the outbox drained", outbox.isDrained)
	requireEqual(t, usersTable(t, url), model)
	if after := query[int](t, url, `SELECT pg_relation_size('users') / 8192`); after > pages*13/10 {
		t.Errorf("the table has grown from %d to %d pages", pages, after)
	}
	const withTheCursor = `SELECT array_agg(id ORDER BY id) FROM users WHERE updated_at = (SELECT updated_at FROM headcount_cursor)`
	if got := fmt.Sprint(query[[]string](t, url, withTheCursor)); got != "[expired removed u0]" {
		t.Errorf("written with the cursor: %.100s", got)
	}
}
