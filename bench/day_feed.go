package main

import (
	"context"
	"fmt"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
	"headcount/internal/testenv/population"
)

const (
	expiriesMax = 5_000_000
	// firstExpiring is the number of a user beyond all of a day.
	firstExpiring = 2_000_000_000
	// Expiring memberships outlast the timeout of their write, and the time that a slow copy takes for all of them.
	expiringSecondsMin = 10
	copiedPerSecondMin = 10_000

	// feedQuiet without an event is the end of the feed. Expiries are looked for every second.
	feedQuiet = 2 * time.Second
)

// dayFeed is the feed of changes of the contender "watching".
type dayFeed struct {
	*watched
	table    *dayTable
	segments []int  // that are watched
	cursor   string // after what has been read
}

// watch watches a tenth of the memberships. It leaves out the largest segments, of which three would be enough.
func (f *dayFeed) watch(ctx context.Context) error {
	sizes, members := f.people.Sizes(), int64(0)
	began := time.Now()
	for segment := 9; members < int64(f.people.Memberships/10); segment++ {
		if _, err := f.client.Watch(ctx, f.people.Titles[segment]); err != nil {
			return err
		}
		f.segments, members = append(f.segments, segment), members+sizes[segment]
	}
	f.found.State("watched segments", float64(len(f.segments)))
	f.found.State("watched memberships", float64(members))
	if err := f.awaitWatches(ctx, "seeding the timers", len(f.segments), began); err != nil {
		return err
	}
	// Like the other tables, this one begins the day with a checkpoint, and its costs count from there.
	_, err := f.table.conn.Exec(ctx, "CHECKPOINT")
	if err == nil {
		f.table.stated, err = f.table.counters(ctx)
	}
	return err
}

func (f *dayFeed) unwatch(ctx context.Context) error {
	began := time.Now()
	for _, segment := range f.segments {
		if err := f.client.Unwatch(ctx, f.people.Titles[segment]); err != nil {
			return err
		}
	}
	return f.awaitWatches(ctx, "clearing the timers", 0, began)
}

// awaitWatches states how long it takes until PostgreSQL has so many watches, and none is being seeded or cleared.
func (f *dayFeed) awaitWatches(ctx context.Context, doing string, watches int, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	const sql = `SELECT count(*) = $1 AND count(*) FILTER (WHERE seeding IS NOT NULL OR segment IS NULL) = 0 FROM headcount_watches`
	for done := false; !done; {
		time.Sleep(awaitEvery)
		if err := f.table.conn.QueryRow(ctx, sql, watches).Scan(&done); err != nil {
			return fmt.Errorf("%s: %w", doing, err)
		}
	}
	f.found.State(doing+", s", time.Since(began).Seconds())
	return nil
}

// read hands over the next events, of which there must be exactly so many.
func (f *dayFeed) read(ctx context.Context, want int, take func(client.Event) (expected bool)) error {
	for got, last := 0, time.Now(); ; {
		page, err := f.client.Changes(ctx, client.ChangesQuery{After: f.cursor, Limit: 10_000, Wait: feedQuiet})
		if err != nil {
			return err
		}
		for _, e := range page.Changes {
			if got++; got > want || !take(e) {
				return fmt.Errorf("event %d of the feed, which should have %d, is wrong or repeated: %+v", got, want, e)
			}
		}
		switch f.cursor = page.Next; {
		case len(page.Changes) > 0 || page.More:
			last = time.Now()
		case got == want:
			return nil
		case time.Since(last) > catchUpMax:
			return fmt.Errorf("the feed has only %d of %d events", got, want)
		}
	}
}

// checkDay wants as many entries as the watched segments got new users, and nothing for the renewals.
func (f *dayFeed) checkDay(ctx context.Context) error {
	want := 0
	for _, segment := range f.segments {
		want += int(f.table.day.Added[segment])
	}
	f.found.State("events of the day", float64(want))
	return f.read(ctx, want, func(e client.Event) bool { return e.Change == "entered" })
}

// measureExpiries has so many new users enter and expire. They expire as fast as they were written, from the start of a
// bucket on, which is the longest wait. Lifetimes count from each write, so none is over before it on a slow machine.
func (f *dayFeed) measureExpiries(ctx context.Context, users int) error {
	due := make(map[string]string, users) // by ID: the change and reason of the next event
	for i := range users {
		due[string(population.AppendID(nil, firstExpiring+i))] = "entered/"
	}
	status, err := f.client.Cluster(ctx)
	if err != nil {
		return err
	}
	now, width := time.Now().Unix(), status.Cluster.BucketWidthSeconds
	bucket := (now+expiringSecondsMin+int64(users/copiedPerSecondMin))/width + 1
	lifetime := bucket*width + 1 - now
	err = f.writeInBulk(ctx, "expiring", "", f.found, users, func(i int) drive.Membership {
		return drive.Membership{User: uint32(firstExpiring + i), Segment: uint32(f.segments[i%len(f.segments)]), Expiry: time.Now().Unix() + lifetime}
	})
	if err != nil {
		return err
	}
	f.found.State("expiries lie within, s", float64(time.Now().Unix()-now+1))
	first := time.Unix(now+lifetime, 0)
	marks := map[int]string{1: "the first", users / 2: "half", users: "all"}
	entered, left := 0, 0
	return f.read(ctx, 2*users, func(e client.Event) bool {
		switch {
		case due[e.ID] != e.Change+"/"+e.Reason:
			return false
		case e.Change == "entered":
			due[e.ID] = "left/expired"
			if entered++; entered == users {
				f.found.State("entries, all read, s before the first expiry", time.Until(first).Seconds())
			}
		default:
			delete(due, e.ID)
			if left++; marks[left] != "" {
				f.found.State("expiries, "+marks[left]+" read, s after the first expiry", time.Since(first).Seconds())
			}
		}
		return true
	})
}
