package drive

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
)

func TestMergedTalliesAreAsOne(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	whole, merged := NewTally(), NewTally()
	for range 16 {
		part := NewTally()
		for range 1000 {
			var r fasthttp.Response
			r.SetStatusCode(201)
			if random.IntN(10) == 0 {
				r.SetStatusCode(503)
				r.Header.SetContentType("application/problem+json")
				r.SetBodyString(`{"detail":"no leader"}`)
			}
			took := time.Duration(random.ExpFloat64() * float64(5*time.Millisecond))
			part.replied(&r, took, 1, false)
			whole.replied(&r, took, 1, false)
		}
		merged.merge(part)
	}
	if got, want := fmt.Sprintf("%+v", stripped(merged)), fmt.Sprintf("%+v", stripped(whole)); got != want {
		t.Errorf("merged: %s\nwhole:  %s", got, want)
	}
	if f := merged.Figures(time.Second); f.Latency.P50 < 3 || f.Latency.P50 > 4 || f.Acknowledged < 14_000 {
		t.Errorf("%+v: want a median near 5 ms · ln 2", f)
	}
}

// stripped are the figures without what prints as an address.
func stripped(t *Tally) Figures {
	f := t.Figures(time.Second)
	f.Replies["troubled"] = f.Trouble["503 not applied"].Count
	f.Trouble = nil
	return f
}

func TestLatenciesBeyondTheHistogramAreClamped(t *testing.T) {
	tally := NewTally()
	tally.Answered(2*latencyMax, 1)
	tally.Answered(-time.Second, 1)
	f := tally.Figures(time.Second)
	if n := tally.latency.TotalCount(); n != 2 || f.Latency.Max < 0.99*float64(latencyMax.Milliseconds()) || f.Latency.Max > 1.01*float64(latencyMax.Milliseconds()) {
		t.Errorf("%d latencies, the longest %.0f ms: want 2 and %s", n, f.Latency.Max, latencyMax)
	}
}

func TestKindsOfTroubleAreBounded(t *testing.T) {
	tally := NewTally()
	for i := range 10 * kindsMax {
		tally.Add(fmt.Sprint(i), 1, true, "")
	}
	if len(tally.trouble) > kindsMax+1 || tally.trouble["other"].Count != 9*kindsMax {
		t.Errorf("%d kinds", len(tally.trouble))
	}
}
