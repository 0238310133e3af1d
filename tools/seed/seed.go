// Package seed posts made-up users, for `headcount seed`: at most 1,000,000, in at most 8 requests at once.
package seed

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/client"
	"headcount/tools/dial"
	"headcount/tools/display"
)

const (
	seedUsersMax       = 1_000_000
	seedUsersRandomMax = 1000 // when no number is given
	seedRequestsMax    = 8    // at once

	// The range of lifetimes. Its minimum keeps a slow seed from posting expired memberships.
	seedLifetimeMin = time.Minute
	seedLifetimeMax = 14 * 24 * time.Hour
)

// Options says what [Run] posts, and where.
type Options struct {
	URL   string // of a node, or of several, separated by commas
	As    dial.Credentials
	Users int       // 0: a random number from 1 to 1,000, or 40,000 with Demo
	Demo  bool      // post the same believable users every time, each in several segments
	Force bool      // post even to a cluster that has real users
	Out   io.Writer // takes the report, and the progress bar if it is a terminal
}

// seedSegments are the segments from which [Run] chooses.
var seedSegments = []string{
	"sports", "football", "running", "news", "politics", "weather", "cars", "electric-cars", "travel", "city-breaks",
	"cooking", "vegan", "wine", "movies", "series", "music", "concerts", "games", "board-games", "books",
	"fashion", "sneakers", "beauty", "parents", "students", "pets", "garden", "home-office", "gadgets", "photography",
	"finance", "crypto", "insurance", "real-estate", "jobs", "health", "fitness", "yoga", "discounts", "new-customers",
}

// Run posts random users, one request each: a random ID, a segment of the list, an expiry within
// 14 days. The first request that fails ends it. The report counts what was posted until then.
// With [Options].Demo it posts the demonstration instead, in bulk. It refuses a cluster that has real users.
func Run(ctx context.Context, o Options) error {
	if o.Users < 0 || o.Users > seedUsersMax {
		return fmt.Errorf("%d users asked for: give 1 to %d, or 0 for a random number", o.Users, seedUsersMax)
	}
	switch {
	case o.Users > 0:
	case o.Demo:
		o.Users = demoUsers
	default:
		o.Users = 1 + rand.IntN(seedUsersRandomMax)
	}
	headcount, err := o.As.Dial(o.URL, client.Options{RetriesMax: dial.RetriesMax})
	if err != nil {
		return err
	}
	defer headcount.Close()
	if !o.Force {
		if err := checkTrial(ctx, headcount); err != nil {
			return fmt.Errorf("no users were posted: %w", err)
		}
	}
	if o.Demo {
		return seedDemo(ctx, headcount, o)
	}

	bar := display.NewBar(o.Out, "posting users", int64(o.Users))
	began := time.Now()
	var posted seedCounts
	err = post(ctx, headcount, o, func(status client.Status) {
		posted.add(status)
		bar.Add(1)
	})
	bar.Clear()
	fmt.Fprintln(o.Out, posted.line(time.Since(began)))
	return err
}

// post puts the users and calls report with each one's status, from several goroutines.
func post(ctx context.Context, headcount *client.Client, o Options, report func(client.Status)) error {
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range min(seedRequestsMax, o.Users) {
		group.Go(func() error {
			for number := next.Add(1); number <= int64(o.Users); number = next.Add(1) {
				written, err := headcount.Put(ctx, randomMembership(number))
				if err != nil {
					return err
				}
				report(written.Status)
			}
			return nil
		})
	}
	return group.Wait()
}

// randomMembership returns one of a run's memberships, which are numbered from 1.
func randomMembership(number int64) client.Membership {
	if number == 1 {
		return firstRandom(time.Now())
	}
	lifetime := seedLifetimeMin + rand.N(seedLifetimeMax-seedLifetimeMin)
	return client.Membership{
		ID:      fmt.Sprintf("u%06d", rand.IntN(seedUsersMax)),
		Segment: seedSegments[rand.IntN(len(seedSegments))],
		Expiry:  client.At(time.Now().Add(lifetime)),
	}
}

// seedCounts counts the users posted.
type seedCounts struct {
	mu struct {
		sync.Mutex
		users    int
		byStatus map[client.Status]int
	}
}

func (t *seedCounts) add(status client.Status) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.byStatus == nil {
		t.mu.byStatus = map[client.Status]int{}
	}
	t.mu.users++
	t.mu.byStatus[status]++
}

// line is the report.
func (t *seedCounts) line(took time.Duration) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("posted %s in %s (%.0f/s): %d created, %d renewed, %d unchanged, %d expired",
		display.Counted(t.mu.users, "user"), took.Round(time.Millisecond), float64(t.mu.users)/took.Seconds(),
		t.mu.byStatus[client.Created], t.mu.byStatus[client.Renewed],
		t.mu.byStatus[client.Unchanged], t.mu.byStatus[client.Expired])
}
