package drive

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/quick"
	"time"
)

// The instants of an open loop are as many as are scheduled, in order, all within the time.
func TestTheScheduleIsWhatIsTaken(t *testing.T) {
	check := func(perSecond uint16, milliseconds uint8, odd uint8) bool {
		p := NewPace(float64(perSecond)+1/(float64(odd)+1), time.Duration(milliseconds)*time.Millisecond)
		n := p.scheduled()
		if n > 0 && (p.due(0) != p.began || !p.due(n-1).Before(p.until)) {
			return false
		}
		return !p.due(n).Before(p.until)
	}
	if err := quick.Check(check, nil); err != nil {
		t.Error(err)
	}
}

func TestAPaceEndsWhenToldTo(t *testing.T) {
	for name, rate := range map[string]float64{"closed": 0, "open": 0.001} {
		p := NewPace(rate, time.Hour)
		if _, more := p.next(); !more {
			t.Errorf("%s: the first request is not due", name)
		}
		ended := make(chan bool, 1)
		go func() {
			p.Rest(p.until)
			_, more := p.next()
			ended <- more
		}()
		p.Stop()
		if <-ended {
			t.Errorf("%s: it goes on", name)
		}
	}
}

// A stall is felt by every request that falls due in it, not only by those that are under way when
// it begins: by as many as there are connections.
func TestAStallIsFeltByAllThatFallDueInIt(t *testing.T) {
	const rate, stall = 200, 300 * time.Millisecond
	var requests atomic.Int64
	var gate sync.Mutex
	server := serveAll(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			return
		}
		gate.Lock()
		defer gate.Unlock()
		if requests.Add(1) == 20 {
			time.Sleep(stall)
		}
	})
	s := &Service{Open: OpenHTTP([]string{server.Listener.Addr().String()})}
	w, err := OpenWorkers(t.Context(), s, Workload{Segments: 1, Users: 1}, 2, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	p := NewPace(rate, time.Second)
	w.Run(t.Context(), p)
	total := w.total()
	if p.scheduled() != rate || total.sent > rate || total.done != total.sent || len(total.trouble) > 0 {
		t.Fatalf("%d scheduled, want %d; %d sent, %d done, trouble %v", p.scheduled(), rate, total.sent, total.done, total.trouble)
	}
	var slow uint64
	for _, bar := range total.latency.Distribution() {
		if bar.From >= (stall / 3).Microseconds() {
			slow += uint64(bar.Count)
		}
	}
	// On a slow machine more of them are, or are not sent at all.
	if due := uint64(rate * (stall * 2 / 3).Seconds()); slow+rate-total.sent < due-2 {
		t.Errorf("%d of %d requests waited for a third of the stall or longer, want %d", slow, total.sent, due)
	}
}
