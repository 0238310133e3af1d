package read

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headcount/internal/wait"
)

// firstAnswer asks nodes that are named after the time in which they answer, with a "!" if that is an error.
func firstAnswer(t *testing.T, b *hedgeBudget, late <-chan time.Time, nodes string) string {
	began := time.Now()
	call := func(ctx context.Context, node string) ([]byte, error) {
		text, fails := strings.CutSuffix(node, "!")
		took, err := time.ParseDuration(text)
		wait.Pause(ctx, took)
		if fails {
			err = errors.New("refused")
		}
		return nil, err
	}
	for a := range b.attempts(t.Context(), new(wait.Workers), strings.Fields(nodes), late, call) {
		if a.err == nil {
			return fmt.Sprintf("%s after %v, overtook %v", a.node, time.Since(began), a.overtook)
		}
	}
	return fmt.Sprint("none after ", time.Since(began))
}

func TestALateReadGoesToASecondNode(t *testing.T) {
	for nodes, want := range map[string]string{
		"20ms 1ms":    "20ms after 20ms, overtook false",
		"1h 1ms":      "1ms after 31ms, overtook true",
		"1s 1h 1ms":   "1s after 1s, overtook false", // never three at once
		"1h 2ms! 1ms": "1ms after 61ms, overtook true",
		"2ms! 1ms":    "1ms after 3ms, overtook false",
		"1s! 1ms!":    "none after 1s",
		"":            "none after 0s",
	} {
		synctest.Test(t, func(t *testing.T) { // which fails if a request is left waiting
			if got := firstAnswer(t, new(hedgeBudget), time.Tick(hedgeAfter), nodes); got != want {
				t.Errorf("%s: %s, want %s", nodes, got, want)
			}
		})
	}
}

func TestAnOverloadIsHedgedWithinTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b hedgeBudget
		const reads = 5000
		for range reads {
			firstAnswer(t, &b, time.Tick(hedgeAfter), "100ms 101ms")
		}
		if hedged := b.spent.Load(); hedged < reads/readsPerHedge || hedged > reads/readsPerHedge+hedgesSavedMax {
			t.Errorf("%d of %d reads were hedged", hedged, reads)
		}
	})
}
