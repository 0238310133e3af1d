package importer

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"headcount/client"
	"headcount/tools/source"
)

// expiries is a segment as a plain map.
type expiries map[string]client.UnixSeconds

func (e expiries) apply(c client.Change) {
	if c.Remove {
		delete(e, c.ID)
	} else {
		e[c.ID] = max(e[c.ID], c.Expiry)
	}
}

// randomRecords has stretches of additions, of removals and of both. A mark is the number of a record, from 1.
func randomRecords(random *rand.Rand, n, users int, expiry func() client.UnixSeconds) (all []source.Found, want expiries) {
	want = expiries{}
	removals := 0
	for i := range n {
		if random.IntN(3*importRecordsMax) == 0 {
			removals = []int{0, 0, 1, 50, 100}[random.IntN(5)]
		}
		f := source.Found{Remove: random.IntN(100) < removals, Mark: strconv.Itoa(i + 1)}
		f.ID, f.Segment, f.Expiry = strconv.Itoa(random.IntN(users)), "s", expiry()
		want.apply(entryOf(&f).Change)
		all = append(all, f)
	}
	return all, want
}

// Requests overtake each other and fail halfway, and the import resumes at its mark.
func TestAWindowEndsAsIfRecordsCameOneByOne(t *testing.T) {
	mostAtOnce, failures := 0, 0
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			all, want := randomRecords(random, 125_000, 40_000, func() client.UnixSeconds { return client.UnixSeconds(1 + random.IntN(1000)) })
			var mu sync.Mutex
			got, atOnce, mark := expiries{}, 0, 0
			post := func(entries []entry, _ time.Time) (_ client.BulkResult, err error) {
				mu.Lock()
				atOnce++
				mostAtOnce = max(mostAtOnce, atOnce)
				delay := time.Duration(1 + random.IntN(1000))
				mu.Unlock()
				time.Sleep(delay)
				mu.Lock()
				defer mu.Unlock()
				if atOnce--; delay%5 == 0 {
					entries, err = entries[:len(entries)/2], errors.New("failed halfway")
				}
				for _, e := range entries {
					got.apply(e.Change)
				}
				return client.BulkResult{}, err
			}
			for mark < len(all) {
				w := window{post: post, settle: func(b *batch) (err error) {
					mark, err = strconv.Atoi(b.mark.String())
					return err
				}}
				var err error
				for i := mark; i < len(all) && err == nil; i++ {
					err = w.add(&all[i])
				}
				if err = w.close(err); err != nil {
					failures++
				}
				if atOnce > 0 || (err == nil) != (mark == len(all)) {
					t.Fatalf("seed %d: closed with %v at record %d, and %d requests are under way", seed, err, mark, atOnce)
				}
			}
			if !maps.Equal(got, want) {
				t.Errorf("seed %d: the %d members differ from the %d of the model", seed, len(got), len(want))
			}
		})
	}
	if mostAtOnce != windowMax || failures == 0 {
		t.Errorf("%d requests at once and %d failures, want %d and some", mostAtOnce, failures, windowMax)
	}
}

func TestAListCountsItsMembersAsTheClusterWill(t *testing.T) {
	random, now := rand.New(rand.NewPCG(1, 2)), client.At(time.Now())
	all, want := randomRecords(random, partitionRecords+1, 100_000, func() client.UnixSeconds { return now + client.UnixSeconds(7200*random.IntN(3)-3600) })
	maps.DeleteFunc(want, func(_ string, expiry client.UnixSeconds) bool { return expiry < now })
	l := newLists()
	defer l.spool.Close()
	for i := range all {
		if err := l.add(&all[i]); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := l.members("s"); err != nil || got != uint64(len(want)) {
		t.Errorf("%d members, %v; want %d", got, err, len(want))
	}
}
