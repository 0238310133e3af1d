package fsm_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
)

func TestHoldingsEqualAPlainMap(t *testing.T) {
	random, s := rand.New(rand.NewPCG(1, 2)), &shard{t: t, replica: newReplica(shardConfig)}
	s.propose(shardSettings)
	users, titles := make([]fsm.UserHash, 600), make([]string, 11)
	for i := range users {
		users[i] = fsm.HashUser(shardConfig.HashKey, fmt.Append(nil, "u", i))
	}
	for i := range titles {
		titles[i] = fmt.Sprint("s", i)
	}
	expiries := map[[2]int]int64{}
	for range 3000 {
		user, title, expiry := random.IntN(len(users)), random.IntN(len(titles)+2), noon+3600*(1+random.Int64N(4))
		s.write(noon, put(fmt.Sprint("u", user), fmt.Sprint("s", title), expiry))
		expiries[[2]int{user, title}] = max(expiries[[2]int{user, title}], expiry)
	}
	s.write(noon, fsm.Record{Op: fsm.OpEmpty, Segment: []byte("s3")})
	s.write(noon, fsm.Record{Op: fsm.OpSuppress, ID: []byte("u7"), Expiry: noon + day})
	maps.DeleteFunc(expiries, func(key [2]int, _ int64) bool { return key[0] == 7 || key[1] == 3 })

	const at = noon + 2*3600 - 1
	s.Count(at+2, []byte("s0")) // another read has seen the next bucket end
	held, owned := s.Holdings(at, noon+3*3600, users, audience.NewMatcher(audience.Segments(titles...)))
	for user := range users {
		for title := range titles {
			if expiry := expiries[[2]int{user, title}]; !owned || held.Has(user, title) != (expiry > at) || held.Lasts(user, title) != (expiry > noon+3*3600) {
				t.Fatalf("u%d is in s%d until %d, but at %d: %v, owned %v", user, title, expiry, at, held.Has(user, title), owned)
			}
		}
	}
	sample := audience.Operand{Kind: audience.Sample, Name: "half", Share: 500_000}
	held, _ = s.Holdings(at, noon+3*3600, users, audience.NewMatcher(audience.Operands{{Kind: audience.Category, Name: "s1"}, audience.Titled("s10"), sample}))
	for user := range users {
		latest := max(expiries[[2]int{user, 1}], expiries[[2]int{user, 10}], expiries[[2]int{user, 11}], expiries[[2]int{user, 12}])
		got := [...]bool{held.Has(user, 0), held.Lasts(user, 0), held.Has(user, 1), held.Lasts(user, 2)}
		if got != [...]bool{latest > at, latest > noon+3*3600, expiries[[2]int{user, 10}] > at, fsm.InSample(shardConfig.HashKey, fmt.Append(nil, "u", user), sample)} {
			t.Fatalf("u%d is in s1* until %d, but at %d: %v", user, latest, at, got)
		}
	}
	for title := range titles {
		got, owned := s.Expiries(at, users, slices.Repeat(titles[title:title+1], len(users)))
		for user := range users {
			if expiry := expiries[[2]int{user, title}]; !owned || got[user] != map[bool]int64{true: expiry}[expiry > at] {
				t.Fatalf("u%d is in s%d until %d, but at %d until %d, owned %v", user, title, expiry, at, got[user], owned)
			}
		}
	}
}

func TestPendingCountsTheWritesAfterACursor(t *testing.T) {
	s := &shard{t: t, replica: newReplica(shardConfig)}
	s.propose(shardSettings)
	s.write(noon, put("u1", "a", noon+day), put("u2", "a", noon+day), put("u4", "a", noon+3600), put("u1", "next", noon+day))
	cursor, titles := s.index, audience.Segments("a", "list", "next")
	s.write(noon, put("u1", "a", noon+2*day), put("u3", "a", noon+day), put("u3", "other", noon+day), remove("u2", "a"))
	s.write(noon, fsm.Record{Op: fsm.OpErase, ID: []byte("u9")})
	s.write(noon, fsm.Record{Op: fsm.OpReplace, Segment: []byte("list"), With: []byte("next"), Number: 1})

	want := []audience.Pending{{Members: 2, Additions: 2, Removals: 2}, {Members: 1, Removals: 1, Rewritten: true}, {Removals: 1, Rewritten: true}}
	if got, _ := s.Pending(noon+3600, cursor, titles, 100); !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	want = []audience.Pending{{Members: 4, Additions: 3, Removals: 2, Rewritten: true}, {Members: 1, Additions: 1, Removals: 1}}
	if got, _ := s.Pending(noon+3600, cursor, audience.Operands{{Kind: audience.Category}, {Kind: audience.Category, Name: "o"}}, 100); !slices.Equal(got, want) {
		t.Errorf("of categories: %+v, want %+v", got, want)
	}
	if got, _ := s.Pending(noon, s.index, titles, 0); !slices.Equal(got, []audience.Pending{{Members: 3}, {Members: 1}, {}}) {
		t.Errorf("of a database that has all: %+v", got)
	}
	for range 50 {
		s.write(noon, slices.Repeat([]fsm.Record{remove("nobody", "other")}, 1000)...)
	}
	if got, _ := s.Pending(noon, cursor, titles, 100); got != nil {
		t.Errorf("beyond the limit: %+v", got)
	}
}

func TestAReplicaKnowsOfRewritesUntilThereAreTooMany(t *testing.T) {
	s := &shard{t: t, replica: newReplica(shardConfig)}
	s.propose(shardSettings)
	want := func(after uint64, title string, rewritten, known bool) {
		t.Helper()
		for _, o := range (audience.Operands{audience.Titled(title), {Kind: audience.Category, Name: title[:1]}}) {
			if r, k := s.Rewritten(after, audience.Operands{audience.Titled("other"), o}); r != rewritten || k != known {
				t.Errorf("%s after %d: %v, known %v", o, after, r, k)
			}
		}
	}
	first := s.index
	s.write(noon, fsm.Record{Op: fsm.OpReplace, Segment: []byte("list"), With: []byte("next"), Number: 1})
	second := s.index
	s.write(noon, fsm.Record{Op: fsm.OpEmpty, Segment: []byte("a")})
	s.write(noon, fsm.Record{Op: fsm.OpReplace, Segment: []byte("list"), With: []byte("next"), Number: 1}) // a repetition
	want(first, "list", true, true)
	want(first, "next", true, true)
	want(second, "next", false, true)
	want(second, "a", true, true)
	for i := range 20_000 {
		s.write(noon, fsm.Record{Op: fsm.OpEmpty, Segment: fmt.Append(nil, i)})
	}
	want(second, "a", false, false)
	want(s.index, "a", false, true)
}
