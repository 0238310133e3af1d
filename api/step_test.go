package api

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/record"
)

// steppedTown has a write.expiry_step that applies to lifetimes.
func steppedTown(step time.Duration) *town {
	town := newTown()
	town.step = record.Step{Seconds: int64(step / time.Second), BucketSeconds: 60}
	return town
}

func TestOnlyLifetimesAreRoundedToTheStep(t *testing.T) {
	const day = 24 * 3600
	for _, c := range []struct {
		step     time.Duration
		body     string
		lifetime int64
		rounded  bool
	}{
		{time.Hour, `{"ID":"u1","segment":"a"}`, 14 * day, true},
		{time.Hour, `{"ID":"\u00751","segment":"a","expiresIn":"1h"}`, 3600, true},
		{time.Hour, `{"ID":"u1","segments":["a","b"],"expiresIn":"30d"}`, 30 * day, true},
		{time.Hour, `[{"ID":"u1","segment":"a"},{"ID":"u2","segment":"a"}]`, 14 * day, true},
		{time.Hour, `{"ID":"u1","segment":"a","expiredSegment":1760864000}`, 10 * day, false},
		{time.Hour, `{"ID":"u1","segment":"a","expiresIn":"59m"}`, 59 * 60, false},
		{time.Hour, `{"ID":"u1","segment":"a","expiresIn":"400d"}`, 400 * day, false},
		{0, `{"ID":"u1","segment":"a"}`, 14 * day, false},
	} {
		town := steppedTown(c.step)
		town.refuse = func(r fsm.Record) (fsm.Status, error) {
			added := r.Expiry - town.now.Unix() - c.lifetime
			right := r.Op == fsm.OpPut && added == 0
			if c.rounded {
				right = r.Op == fsm.OpPutRounded && added >= 0 && added < 3600 && r.Expiry%60 == 0
			}
			if !right {
				t.Errorf("%s with a step of %v: op %d, and %d seconds more", c.body, c.step, r.Op, added)
			}
			return 0, nil
		}
		if got := serve(t, town, Options{}).post(t, "Content-Type: application/json", c.body); len(town.snapshot()) == 0 {
			t.Errorf("%s: %v", c.body, got)
		}
	}
}

func TestExplicitExpiriesAreRoundedUnlessARequestStaysExact(t *testing.T) {
	const day, exact = 24 * 3600, "Headcount-Exact: true"
	for _, c := range []struct {
		body, header string
		lifetime     int64
		rounded      bool
	}{
		{`{"ID":"u1","segment":"a","expiredSegment":1760864007}`, "", 10*day + 7, true},
		{`{"ID":"u1","segment":"a","expiredSegment":1760864007}`, "Headcount-Exact: false", 10*day + 7, true},
		{`[{"ID":"u1","segments":["a","b"],"expiredSegment":1760864007}]`, "", 10*day + 7, true},
		{`{"ID":"u1","segment":"a","expiredSegment":1760003599}`, "", 3599, false},
		{`{"ID":"u1","segment":"a","expiredSegment":1750000000}`, "", -10_000_000, false},
		{`{"ID":"u1","segment":"a","expiredSegment":253402300799}`, "", record.Never - 1760000000, false},
		{`{"ID":"u1","segment":"a","expiredSegment":1760864007}`, exact, 10*day + 7, false},
		{`[{"ID":"u1","segment":"a","expiresIn":"30d"}]`, exact, 30 * day, false},
		{`{"ID":"u1","segment":"a"}`, exact, 14 * day, true},
	} {
		var written atomic.Int32
		town := steppedTown(time.Hour)
		town.step.ForAll = true
		town.refuse = func(r fsm.Record) (fsm.Status, error) {
			written.Add(1)
			added := r.Expiry - town.now.Unix() - c.lifetime
			if (r.Op == fsm.OpPutRounded) != c.rounded || added < 0 || added >= 3600 || !c.rounded && added > 0 {
				t.Errorf("%s with %q: op %d, and %d seconds more", c.body, c.header, r.Op, added)
			}
			return 0, nil
		}
		s := serve(t, town, Options{})
		if got := s.do(t, "POST", "/users", c.body, cmp.Or(c.header, "Accept: */*")); written.Load() == 0 {
			t.Errorf("%s: %v", c.body, got)
		}
	}
	serve(t, newTown(), Options{}).do(t, "POST", "/users", `{"ID":"u1","segment":"a"}`, "Headcount-Exact: yes").problem(t, 400)
}

func TestWritesAreCountedByStatus(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for _, body := range []string{
		`{"ID":"u1","segment":"a"}`, `{"ID":"\u00751","segment":"a"}`, `[{"ID":"u1","segments":["a","b"]},{"ID":""},{"ID":"u2","segment":"a","remove":true}]`,
	} {
		s.do(t, "POST", "/users", body)
	}
	s.do(t, "DELETE", "/users/u1/segments/a", "")
	metrics := s.do(t, "GET", "/metrics", "").body
	for status, want := range map[string]int{"created": 2, "unchanged": 2, "absent": 1, "deleted": 1, "renewed": 0, "unknown": 0} {
		if line := fmt.Sprintf("\nheadcount_writes_total{status=%q} %d\n", status, want); !strings.Contains(metrics, line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

func TestNeverIsNeitherRoundedNorTooFar(t *testing.T) {
	for body, want := range map[string]int32{
		`{"ID":"u1","segment":"a","expiresIn":"never"}`:                     1,
		`{"ID":"u1","segments":["a","b"],"expiresIn":"never"}`:              2,
		`[{"ID":"u1","segment":"a","expiresIn":"never"}]`:                   1,
		`{"ID":"u1","segment":"a","expiredSegment":253402300799}`:           1,
		`{"ID":"u1","segment":"a","expiredSegment":"9999-12-31T23:59:59Z"}`: 1,

		`{"ID":"u1","segment":"a","expiredSegment":253402300798}`:                   0,
		`{"ID":"u1","segment":"a","expiredSegment":1760864000000}`:                  0,
		`{"ID":"u1","segment":"a","expiresIn":-1}`:                                  0,
		`{"ID":"u1","segment":"a","expiresIn":251642300799}`:                        0, // from now to that instant
		`{"ID":"u1","segment":"a","expiresIn":"never","expiredSegment":1760864000}`: 0,
	} {
		var written atomic.Int32
		town := steppedTown(time.Hour)
		town.refuse = func(r fsm.Record) (fsm.Status, error) {
			if written.Add(1); !r.IsPermanent() {
				t.Errorf("%s: %+v", body, r)
			}
			return 0, nil
		}
		if got := serve(t, town, Options{}).post(t, "Content-Type: application/json", body); written.Load() != want {
			t.Errorf("%s: %d written, %v", body, written.Load(), got)
		}
	}
}
