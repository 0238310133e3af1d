package pgsink

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/writer"
)

// The members of a list are renewed in the order in which they were written. One has expired, one is removed first, and one is new.
func TestRenewingAListIsHeapOnly(t *testing.T) { // not parallel: any snapshot of the server keeps pages from being pruned
	const members = 10_000
	url, outbox, model, now := pgtest.NewDatabase(t), copytest.NewLog(1), memberships{}, time.Now().Unix()
	lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
	first := append(copytest.Listing("list", 1, members, now+day), put("expired", "list", now-day), put("removed", "list", now+3*day))
	second := slices.Insert(copytest.Listing("list", 0, members, now+2*day), 0, end("removed", "list"), put("removed", "list", now+2*day), put("expired", "list", now+day))
	model.Apply(slices.Concat(first, second))
	outbox.Append(first...)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	pages := pgtest.Query[int](t, url, `SELECT pg_relation_size('users') / 8192`)
	outbox.Append(second...)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	if after := pgtest.Query[int](t, url, `SELECT pg_relation_size('users') / 8192`); after > pages*13/10 {
		t.Errorf("the table has grown from %d to %d pages", pages, after)
	}
	const withTheCursor = `SELECT array_agg(id ORDER BY id) FROM users WHERE updated_at = (SELECT updated_at FROM headcount_cursor)`
	if got := fmt.Sprint(pgtest.Query[[]string](t, url, withTheCursor)); got != "[expired removed u0]" {
		t.Errorf("written with the cursor: %.100s", got)
	}
}

// The first slice removes a member whom the last one puts back.
func TestRenewingAListOnSeveralConnectionsIsHeapOnly(t *testing.T) { // not parallel either
	const members, sqlPages = 10_000, `SELECT pg_relation_size('users') / 8192`
	url, now := pgtest.NewDatabase(t), time.Now().Unix()
	records := slices.Insert(copytest.Listing("list", members, 2*members, now+2*day), 0, end(fmt.Sprint("u", 2*members), "list"))
	outbox, o, model := backlog(t, slices.Collect(slices.Chunk(records, 500))...)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `INSERT INTO users (id, segment, expired_segment)
		SELECT 'u' || i, 'list', to_timestamp($1::bigint) FROM generate_series($2::int, 2 * $2) AS i`, now+day, members)
	pages := pgtest.Query[int](t, url, sqlPages)
	s := mustOpen(t, url, o)
	lead(t, s, testStream, outbox)
	outbox.Drain(t)
	copytest.RequireEqual(t, usersTable(t, url), model)
	if after := pgtest.Query[int](t, url, sqlPages); after > pages*13/10 {
		t.Errorf("the table has grown from %d to %d pages", pages, after)
	}
	if s.stats.routes[writer.RenewedInSlices].Load() != writer.Stripes {
		t.Error("the slices were not renewed together")
	}
}
