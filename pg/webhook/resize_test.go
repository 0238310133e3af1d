package webhook

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/internal/wait"
)

func TestBatchesFitASlowReceiver(t *testing.T) {
	for name, c := range map[string]struct {
		outage, perRequest, perEvent, then time.Duration
		want                               int
	}{
		"slow for each event":               {perEvent: 4 * time.Second, then: 5 * time.Minute, want: 2},
		"quick after an outage":             {outage: time.Minute, perRequest: time.Second, then: time.Minute, want: 8},
		"slow at any size, after an outage": {outage: time.Minute, perRequest: 10 * time.Second, then: 4 * growAfter, want: 8},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			lastSize := func() int { return strings.Count(r.got[len(r.got)-1].what, " ") }
			back := time.Now().Add(c.outage)
			r.hooks[0].BatchMax = 8
			r.answer = func(_ http.ResponseWriter, q *http.Request) {
				r.Lock()
				events := lastSize()
				r.Unlock()
				wait.Pause(q.Context(), max(time.Until(back), 0)+c.perRequest+time.Duration(events)*c.perEvent)
			}
			r.add(make([]string, 2000)...)
			r.start(r.set.Send)
			r.pass(c.outage + c.then)
			if got := lastSize(); got != c.want {
				t.Errorf("%s: batches of %d events, want %d", name, got, c.want)
			}
			r.wantFindings("")
		})
	}
}
