package read

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv/scrape"
	"headcount/node/internal/fault"
)

// scanFor is a client's audience that scans one replica for some time.
func scanFor(ctx context.Context, q *ScanQueue, d time.Duration) error {
	return q.clients.admit(ctx, &q.audiences, func(ctx context.Context) error {
		leave, err := q.Enter(ctx, false)
		if err != nil {
			return err
		}
		defer leave()
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

func wantBusy(t *testing.T, err error, words string) {
	t.Helper()
	if busy, ok := errors.AsType[*fault.Busy](err); !ok || !strings.Contains(busy.Reason, words) || busy.RetryAfter == 0 {
		t.Errorf("%v, want a *Busy that says %q", err, words)
	}
}

func wantMetrics(t *testing.T, q *ScanQueue, lines ...string) {
	t.Helper()
	got := strings.Split(scrape.Samples(t, q.Collect), "\n")
	for _, line := range lines {
		if !slices.Contains(got, "headcount_"+line) {
			t.Errorf("the metrics lack %s: %q", line, got)
		}
	}
}

func TestScansLeaveHalfOfTheProcessors(t *testing.T) {
	for processors, places := range map[int]int{1: 1, 2: 1, 3: 1, 8: 4} {
		synctest.Test(t, func(t *testing.T) {
			q := newScanQueue(processors)
			var clients sync.WaitGroup
			for range 8 {
				clients.Go(func() { _ = scanFor(t.Context(), q, time.Second) })
			}
			synctest.Wait()
			wantMetrics(t, q, fmt.Sprint("scans_running ", places), fmt.Sprint("scans_waiting ", 8-places), "audiences_in_progress 8")
			clients.Wait()
			wantMetrics(t, q, "scans_running 0", "scans_waiting 0", "audiences_in_progress 0", `audiences_total{outcome="done"} 8`)
		})
	}
}

func TestClientsThatAskAllTheTimeTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newScanQueue(2)
		var clients sync.WaitGroup
		for range 8 {
			clients.Go(func() {
				for range 100 {
					began := time.Now()
					if err := scanFor(t.Context(), q, time.Second); err != nil || time.Since(began) > 8*time.Second {
						t.Errorf("after %v: %v", time.Since(began), err)
						return
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestAFullQueueRefusesClientsBeforeOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newScanQueue(2)
		ctx, leave := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range heavyReadsMax {
			clients.Go(func() { wantBusy(t, scanFor(ctx, q, time.Hour), "canceled") })
		}
		synctest.Wait()
		wantBusy(t, scanFor(ctx, q, 0), "32 overlaps and audiences")

		answer := q.handler(&q.overlaps, func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		ask := func(words string) {
			_, err := answer(ctx, nil)
			wantBusy(t, err, words)
		}
		for range 2 * heavyPeerReadsMax { // with the reserve
			clients.Go(func() { ask("canceled") })
		}
		synctest.Wait()
		ask("96 overlaps and audiences")

		leave()
		clients.Wait()
		if err := scanFor(t.Context(), q, 0); err != nil {
			t.Errorf("once the queue is empty: %v", err)
		}
		wantMetrics(t, q, `audiences_total{outcome="full"} 1`, `overlaps_total{outcome="full"} 1`, `overlaps_total{outcome="given-up"} 192`)
	})
}

func TestAClientThatLeavesMakesRoomAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := newScanQueue(2), time.Now()
		var clients sync.WaitGroup
		for _, patience := range []time.Duration{2 * time.Second, time.Second} { // one scans, one waits
			ctx, leave := context.WithCancel(t.Context())
			time.AfterFunc(patience, leave)
			clients.Go(func() {
				if wantBusy(t, scanFor(ctx, q, time.Hour), "canceled"); time.Since(began) != patience {
					t.Errorf("it left after %v, and its read ended after %v", patience, time.Since(began))
				}
			})
			synctest.Wait()
		}
		if err := scanFor(t.Context(), q, 0); err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("the third was done after %v: %v", time.Since(began), err)
		}
		clients.Wait()
		wantMetrics(t, q, "scans_wait_seconds_total 3", `audiences_total{outcome="given-up"} 2`)
	})
}

func TestAHeavyReadTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newScanQueue(2)
		wantBusy(t, scanFor(t.Context(), q, time.Hour), "within 30s: ask for fewer or smaller segments")
		wantMetrics(t, q, "scans_running 0", `audiences_total{outcome="timeout"} 1`)
	})
}

func TestAScanThatWritesDisturbMayBeRepeated(t *testing.T) {
	q := newScanQueue(2)
	err := q.clients.admit(t.Context(), &q.overlaps, func(context.Context) error { return fsm.ErrOverlapBusy })
	wantBusy(t, err, "try again")
	wantMetrics(t, q, `overlaps_total{outcome="disturbed"} 1`)
}
