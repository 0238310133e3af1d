package fsm_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
)

const orderWindow = 10 * minute

func at(order uint64, r fsm.Record) fsm.Record {
	r.Number, r.Window = order, orderWindow
	return r
}

func TestOrderedRecordsMeetOtherWrites(t *testing.T) {
	add, leave := put("ann", "cart", noon+day), remove("ann", "cart")
	longer, past := put("ann", "cart", noon+2*day), put("ann", "cart", noon-1)
	for name, c := range map[string]struct {
		before []fsm.Record
		then   fsm.Record
		status fsm.Status
	}{
		"an older addition":              {[]fsm.Record{at(2, leave)}, at(1, add), fsm.Superseded},
		"an older removal":               {[]fsm.Record{at(2, add)}, at(1, leave), fsm.Superseded},
		"a newer addition":               {[]fsm.Record{at(1, leave)}, at(2, add), fsm.Created},
		"a removal at a tie":             {[]fsm.Record{at(1, add)}, at(1, leave), fsm.Deleted},
		"an addition at a tie":           {[]fsm.Record{at(1, leave)}, at(1, add), fsm.Superseded},
		"a later expiry at a tie":        {[]fsm.Record{at(1, add)}, at(1, longer), fsm.Renewed},
		"a repeated removal":             {[]fsm.Record{at(1, leave)}, at(1, leave), fsm.Absent},
		"another segment":                {[]fsm.Record{at(2, remove("ann", "news"))}, at(1, add), fsm.Created},
		"after one that had expired":     {[]fsm.Record{at(2, past)}, at(1, add), fsm.Created},
		"a rounded one":                  {[]fsm.Record{at(2, leave)}, at(1, putRounded("ann", "cart", noon+day)), fsm.Superseded},
		"an unordered one":               {[]fsm.Record{at(2, leave)}, add, fsm.Created},
		"resent after an unordered one":  {[]fsm.Record{at(1, leave), add}, at(1, leave), fsm.Superseded},
		"resent after an emptying":       {[]fsm.Record{at(1, add), empty("cart")}, at(1, add), fsm.Superseded},
		"newer after an emptying":        {[]fsm.Record{at(1, add), empty("cart")}, at(2, add), fsm.Created},
		"resent after a replacement":     {[]fsm.Record{at(1, add), put("bob", "new", noon+day), replace("cart", "new", 1)}, at(1, add), fsm.Superseded},
		"resent after an erasure":        {[]fsm.Record{at(1, add), erase("ann")}, at(1, add), fsm.Superseded},
		"first arrives after an erasure": {[]fsm.Record{at(1, put("bob", "cart", noon+day)), erase("ann")}, at(9, add), fsm.Superseded},
		"expired after an erasure":       {[]fsm.Record{at(1, past), erase("ann")}, at(1, past), fsm.Superseded},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShard(t)
			for _, r := range c.before {
				s.write(noon, r)
			}
			s = s.restored(shardConfig.Shard)
			s.wantStatuses(s.write(noon, c.then), c.status)
			var want []request
			if c.status != fsm.Superseded {
				want = append(want, requestOf(fsm.Record{Op: c.then.Op, ID: c.then.ID, Segment: c.then.Segment, Expiry: c.then.Expiry}))
			}
			if got := s.news(s.index); !slices.Equal(got, want) {
				t.Errorf("the outbox has %v, want %v", got, want)
			}
		})
	}
}

func TestOrderValuesLastForTheWindowInWhichTheShardRuns(t *testing.T) {
	s, late := newShard(t), at(1, put("ann", "cart", noon+9*day))
	before := s.UsedBytes()
	s.write(noon, at(1<<63, remove("ann", "cart")))
	if s.UsedBytes() <= before {
		t.Error("the value is not in the memory budget")
	}
	now := int64(noon + day) // after an outage, of which ten seconds count
	for ; now <= noon+day+orderWindow-10; now++ {
		s.wantStatuses(s.write(now, late), fsm.Superseded)
	}
	s.wantStatuses(s.write(now, late), fsm.Created)
	for range 2 * orderWindow {
		now++
		s.write(now)
	}
	if got := s.Stats().OrderValues; got != 0 {
		t.Errorf("%d values are left", got)
	}
}

func TestARepeatedRecordIsKeptOutOnlyForOneWindow(t *testing.T) {
	s, add, now := newShard(t), at(1, put("ann", "cart", noon+day)), int64(noon)
	s.write(now, add)
	s.write(now, empty("cart"))
	for ; now <= noon+orderWindow; now += 10 {
		s.wantStatuses(s.write(now, add), fsm.Superseded)
	}
	s.wantStatuses(s.write(now, add), fsm.Created)
}

func TestAnyOrderOfArrivalGivesTheSameMembers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(rounds(t, 20, 20, 5)) {
		random := rand.New(rand.NewPCG(seed, 0))
		var arrivals []fsm.Record
		newest := map[[2]string]fsm.Record{}
		for range 2000 {
			who := [2]string{numbered("u", random.IntN(200)), numbered("s", random.IntN(3))}
			r := at(random.Uint64N(6), put(who[0], who[1], noon+day+random.Int64N(day)))
			if random.IntN(3) == 0 {
				r = at(r.Number, remove(who[0], who[1]))
			}
			old, known := newest[who]
			if !known || r.Number > old.Number || r.Number == old.Number && old.Op == fsm.OpPut && (r.Op == fsm.OpDelete || r.Expiry > old.Expiry) {
				newest[who] = r
			}
			arrivals = append(arrivals, slices.Repeat([]fsm.Record{r}, 1+random.IntN(3))...)
		}
		random.Shuffle(len(arrivals), func(a, b int) { arrivals[a], arrivals[b] = arrivals[b], arrivals[a] })
		whole, family, now := newShard(t), []*shard{newShard(t)}, int64(noon)
		for records := range slices.Chunk(arrivals, 100) {
			now += random.Int64N(10)
			wantOneOwner(whole, family, now, records)
			switch i := random.IntN(len(family)); random.IntN(6) {
			case 0:
				family = append(family, family[i].split(shardConfig.Shard+uint32(len(family))))
			case 1, 2:
				family[i] = family[i].restored(shardConfig.Shard + uint32(i))
			}
		}
		for who, r := range newest {
			expiry := int64(0)
			for _, s := range family {
				for _, m := range s.User(now, r.ID) {
					if m.Segment == who[1] {
						expiry = m.Expiry
					}
				}
			}
			if (expiry > 0) != (r.Op == fsm.OpPut) || expiry < r.Expiry {
				t.Fatalf("seed %d: %v lasts until %d, and its newest record is %+v", seed, who, expiry, r)
			}
		}
	}
}
