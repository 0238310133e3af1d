package api

import (
	"sync/atomic"
	"testing"
	"time"

	"headcount/fsm"
)

func (t *town) BucketSeconds() int64 { return 60 }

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
		town := newTown()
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
		if got := serve(t, town, Options{ExpiryStep: c.step}).post(t, "Content-Type: application/json", c.body); len(town.snapshot()) == 0 {
			t.Errorf("%s: %v", c.body, got)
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
		town := newTown()
		town.refuse = func(r fsm.Record) (fsm.Status, error) {
			if written.Add(1); !r.IsPermanent() {
				t.Errorf("%s: %+v", body, r)
			}
			return 0, nil
		}
		if got := serve(t, town, Options{ExpiryStep: time.Hour}).post(t, "Content-Type: application/json", body); written.Load() != want {
			t.Errorf("%s: %d written, %v", body, written.Load(), got)
		}
	}
}
