package record

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	hour = 3600
	day  = 24 * hour
	now  = 1_800_000_000
)

func TestRoundEndsALifetimeWithItsStep(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 100_000 {
		step := Step{Seconds: 1 + r.Int64N(1<<r.IntN(20)), BucketSeconds: 1 + r.Int64N(1<<r.IntN(12))}
		length := max(step.Seconds-step.Seconds%step.BucketSeconds, step.BucketSeconds)
		b := Bounds{Now: now + r.Int64N(day), Latest: now + 400*day, Step: step}
		id, expiry := fmt.Append(nil, r.Uint32()), b.Now+step.Seconds+r.Int64N(30*day)
		round := func(expiry int64) int64 {
			rounded, _ := b.Round(id, expiry)
			return rounded
		}
		end := round(expiry)
		if end < expiry || end >= expiry+length || end%step.BucketSeconds != 0 {
			t.Fatalf("%+v: %d is rounded to %d, want the end of a bucket less than a step later", step, expiry, end)
		}
		if within := expiry + r.Int64N(end-expiry+1); round(within) != end || round(end+1) != end+length {
			t.Fatalf("%+v: a step ends at %d, but %d is rounded to %d, and the second after it to %d", step, end, within, round(within), round(end+1))
		}

		b.Latest = end + 1
		if _, ok := b.Round(id, expiry); !ok {
			t.Fatalf("%+v: not rounded although the longest lifetime has room", b)
		}
		short := b.Now + step.Seconds - 1
		if got, ok := b.Round(id, short); ok || got != short {
			t.Fatalf("%+v: a lifetime below the step ends at %d", b, got)
		}
		b.Latest = end
		if got, ok := b.Round(id, expiry); ok || got != expiry {
			t.Fatalf("%+v: rounded to %d, which leaves no second below the longest lifetime", b, got)
		}
	}
}

func TestRoundSpreadsUsersOverTheStep(t *testing.T) {
	const each = 1000
	for _, step := range []Step{
		{Seconds: hour, BucketSeconds: 60}, {Seconds: day, BucketSeconds: 60}, {Seconds: day, BucketSeconds: hour}, {Seconds: 1024, BucketSeconds: 1},
	} {
		b := Bounds{Now: now, Latest: now + 400*day, Step: step}
		users := make([]int, step.Seconds/step.BucketSeconds)
		for i := range each * len(users) {
			end, _ := b.Round(fmt.Append(nil, "u", i), now+14*day)
			users[(end-now-14*day)/step.BucketSeconds]++
		}
		if least, most := slices.Min(users), slices.Max(users); least < each*85/100 || most > each*115/100 {
			t.Errorf("%+v: from %d to %d users expire in a bucket, want about %d", step, least, most, each)
		}
	}
}

// Nodes of different releases must round a user alike.
func TestRoundIsFixed(t *testing.T) {
	b := Bounds{Now: now, Latest: now + 400*day, Step: Step{Seconds: day, BucketSeconds: 60}}
	if got, _ := b.Round([]byte("ann"), now+14*day); got != 1801279800 {
		t.Errorf("rounded to %d", got)
	}
}
