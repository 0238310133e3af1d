package api

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/record"
)

// recordsOf posts a body, and returns the records that the service gets for it, by segment.
func recordsOf(t *testing.T, town *town, target, body string, headers ...string) map[string]fsm.Record {
	t.Helper()
	records := map[string]fsm.Record{}
	town.refuse = func(r fsm.Record) (fsm.Status, error) {
		records[string(r.Segment)] = r
		return 0, nil
	}
	if got := serve(t, town, Options{}).do(t, "POST", target, body, headers...); got.status/100 != 2 {
		t.Fatalf("%s: %v", body, got)
	}
	town.mu.Lock()
	defer town.mu.Unlock()
	return records
}

func TestAnOptOutWithoutAnExpiryIsPermanent(t *testing.T) {
	for body, want := range map[string]map[string]bool{
		`{"ID":"u1","segment":"optout"}`:                                {"optout": true},
		`[{"ID":"u1","segment":"optout"},{"ID":"u1","segment":"news"}]`: {"optout": true, "news": false},
		`{"ID":"u1","segments":["opt","optout","optout2"]}`:             {"opt": false, "optout": true, "optout2": false},
		`{"ID":"u1","segment":"optout","expiresIn":"30d"}`:              {"optout": false},
		`{"ID":"u1","segments":["optout"],"expiresIn":"30d"}`:           {"optout": false},
		`[{"ID":"u1","segment":"optout","remove":true}]`:                {"optout": false},
	} {
		for _, step := range []record.Step{{}, {Seconds: 3600, BucketSeconds: 60}} {
			town := newTown()
			town.step = step
			permanent := map[string]bool{}
			for title, r := range recordsOf(t, town, "/users", body) {
				permanent[title] = r.IsPermanent()
			}
			if !maps.Equal(permanent, want) {
				t.Errorf("%s with the step %v: permanent are %v, want %v", body, step, permanent, want)
			}
		}
	}
}

func TestTheLongerOfTwoAgesSaysWhenARecordWasTaken(t *testing.T) {
	const put = `{"ID":"u1","segment":"a","expiresIn":"1d","n":1}`
	for name, c := range map[string]struct {
		target, body string
		byClock      time.Duration // how long ago it was taken, by the sender's clock
		held         time.Duration
		age          time.Duration // 0: the record tells none
	}{
		"a request that was delayed": {"/users", "[" + put + "]", time.Hour, time.Second, time.Hour},
		"a clock that is ahead":      {"/users", "[" + put + "]", -24 * time.Hour, time.Hour, time.Hour},
		"a single record":            {"/users", put, time.Hour, time.Hour, time.Hour},
		"an ordered record":          {"/users?order_by=n", "[" + put + "]", time.Hour, time.Hour, 0},
		"a removal":                  {"/users", `[{"ID":"u1","segment":"a","remove":true}]`, time.Hour, time.Hour, 0},
	} {
		town := newTown()
		taken, held := fmt.Sprint("Headcount-Taken: ", time.Now().Add(-c.byClock).UnixMilli()), fmt.Sprint("Headcount-Held: ", c.held.Milliseconds())
		got := recordsOf(t, town, c.target, c.body, taken, held)["a"].Taken
		if age := town.now.Sub(time.Unix(got, 0)); (got == 0) != (c.age == 0) || got != 0 && (age < c.age || age > c.age+10*time.Minute) {
			t.Errorf("%s: taken at %d, which is %v ago, want %v", name, got, age, c.age)
		}
	}
	s := serve(t, newTown(), Options{})
	for _, headers := range [][]string{{"Headcount-Held: 5"}, {"Headcount-Taken: 5"}, {"Headcount-Taken: 5", "Headcount-Held: -1"}} {
		s.wants(t, "POST /users "+put, 400, "nothing was written", headers...)
	}
}
