package fsm_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/record"
	"headcount/internal/upload"
)

// newGuardedShard returns a shard that holds erasures, and protects optout and bounced.
func newGuardedShard(t testing.TB) *shard {
	s := newShard(t)
	s.guard()
	return s
}

func (s *shard) guard() {
	guarded := shardSettings
	guarded.Revision, guarded.HoldsErasures, guarded.Protected = 2, true, record.TitlesOf("optout", "bounced")
	s.propose(guarded)
}

func takenAt(taken int64, r fsm.Record) fsm.Record {
	r.Taken = taken
	return r
}

// suppressedUntil returns the end of a user's suppression, 0 if there is none.
func (s *shard) suppressedUntil(now int64, id string) int64 {
	if held := s.LookUp(now, []byte(id)); len(held) > 0 && held[0].Segment == "" {
		return held[0].Expiry
	}
	return 0
}

func TestAnErasureHolds(t *testing.T) {
	const id = upload.ID(2)
	optOut, visit, leave := put("ann", "optout", fsm.Never), put("ann", "news", noon+day), erase("ann")
	bounce := put("ann", "bounced", noon+2*day)
	for name, c := range map[string]struct {
		before []fsm.Record
		then   fsm.Record
		status fsm.Status
		until  int64        // of the suppression
		news   []fsm.Record // for PostgreSQL
	}{
		"no opt-out":                    {[]fsm.Record{visit}, leave, fsm.Erased, 0, []fsm.Record{leave}},
		"a permanent opt-out":           {[]fsm.Record{bounce, optOut}, leave, fsm.Erased, fsm.Never, []fsm.Record{suppress("ann", fsm.Never)}},
		"an opt-out that ends":          {[]fsm.Record{put("ann", "bounced", noon+day-1)}, leave, fsm.Erased, noon + day, []fsm.Record{suppress("ann", noon+day)}},
		"a shorter suppression":         {[]fsm.Record{bounce}, suppress("ann", noon+day), fsm.Erased, noon + 2*day, []fsm.Record{suppress("ann", noon+2*day)}},
		"a longer suppression":          {[]fsm.Record{bounce}, suppress("ann", noon+3*day), fsm.Erased, noon + 3*day, []fsm.Record{suppress("ann", noon+3*day)}},
		"an opt-out that was withdrawn": {[]fsm.Record{optOut, remove("ann", "optout")}, leave, fsm.Erased, 0, []fsm.Record{leave}},

		"a put that was taken before":   {[]fsm.Record{leave}, takenAt(noon-100, visit), fsm.Superseded, 0, nil},
		"a rounded one":                 {[]fsm.Record{leave}, takenAt(noon, putRounded("ann", "news", noon+day)), fsm.Superseded, 0, nil},
		"one within the margin":         {[]fsm.Record{leave}, takenAt(noon+1, visit), fsm.Superseded, 0, nil},
		"one that was taken afterwards": {[]fsm.Record{leave}, takenAt(noon+2, visit), fsm.Created, 0, []fsm.Record{visit}},
		"one of another user":           {[]fsm.Record{erase("bob")}, takenAt(noon-100, visit), fsm.Created, 0, []fsm.Record{visit}},
		"one that was not held":         {[]fsm.Record{leave}, visit, fsm.Created, 0, []fsm.Record{visit}},
		"the shard's first ordered one": {[]fsm.Record{leave}, at(1, visit), fsm.Superseded, 0, nil},

		"an opt-out that was taken before": {[]fsm.Record{leave}, takenAt(noon, optOut), fsm.Superseded, fsm.Never, []fsm.Record{suppress("ann", fsm.Never)}},
		"one of a user who is back":        {[]fsm.Record{leave, visit}, takenAt(noon, optOut), fsm.Created, 0, []fsm.Record{optOut}},
		"one beside a later opt-out":       {[]fsm.Record{leave, optOut}, takenAt(noon, bounce), fsm.Created, 0, []fsm.Record{bounce}},
		"an ordered opt-out":               {[]fsm.Record{leave}, at(1, bounce), fsm.Superseded, noon + 2*day, []fsm.Record{suppress("ann", noon+2*day)}},
		"an opt-out of an earlier upload":  {[]fsm.Record{beginUpload(id, 1), leave}, within(id, optOut), fsm.Superseded, fsm.Never, []fsm.Record{suppress("ann", fsm.Never)}},
		"an opt-out that has expired":      {[]fsm.Record{leave}, takenAt(noon, put("ann", "optout", noon-1)), fsm.Superseded, 0, nil},
		"an opt-out beyond a suppression":  {[]fsm.Record{suppress("ann", noon+day)}, optOut, fsm.Suppressed, fsm.Never, []fsm.Record{suppress("ann", fsm.Never)}},
		"an opt-out within a suppression":  {[]fsm.Record{suppress("ann", noon+3*day)}, bounce, fsm.Suppressed, noon + 3*day, nil},
		"another put beyond a suppression": {[]fsm.Record{suppress("ann", noon+minute)}, visit, fsm.Suppressed, noon + minute, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newGuardedShard(t)
			for _, r := range c.before {
				s.write(noon, r)
			}
			s = s.restored(shardConfig.Shard)
			s.wantStatuses(s.write(noon+5, c.then), c.status)
			if got := s.suppressedUntil(noon+5, "ann"); got != c.until {
				t.Errorf("the user is suppressed until %d, want %d", got, c.until)
			}
			if held := s.User(noon+5, []byte("ann")); (len(held) > 0) != (c.status == fsm.Created) {
				t.Errorf("the user has the memberships %v", held)
			}
			var want []request
			for _, r := range c.news {
				want = append(want, requestOf(r))
			}
			if got := s.news(s.index); !slices.Equal(got, want) {
				t.Errorf("the outbox has %v, want %v", got, want)
			}
		})
	}
}

func TestAnErasureTellsOfItsOptOuts(t *testing.T) {
	s := newGuardedShard(t)
	s.NoteExcluded(func(string) bool { return true })
	s.write(noon, put("ann", "bounced", noon+day), put("ann", "paid", noon+2*day), put("bob", "optout", fsm.Never), erase("cid"))
	s.write(noon, erase("ann"), takenAt(noon, put("cid", "optout", fsm.Never)), erase("bob"))
	want := []fsm.Ended{{Memberships: 2, Excluded: "paid", OptedOutUntil: noon + day}, {Memberships: 1, OptedOutUntil: fsm.Never}}
	if got := s.Ended(fsm.Batch{Origin: "node-1", Epoch: 1, Sequence: s.sequence}); !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestAnErasureIsForgottenAfterTheWindow(t *testing.T) {
	s, now := newGuardedShard(t), int64(noon)
	s.write(now, erase("ann"))
	for ; now <= noon+orderWindow; now += 10 {
		s.wantStatuses(s.write(now, takenAt(noon, put("ann", "news", noon+day))), fsm.Superseded)
	}
	for range 2 * orderWindow {
		now++
		s.write(now)
	}
	if got := s.Stats().OrderValues; got != 0 {
		t.Errorf("%d erasures are still remembered", got)
	}
}

// Each user opts out, is tagged and is erased at one moment. The records arrive in any order, beside splits and restores.
func TestAnyOrderOfAnOptOutAndAnErasureEndsInASuppression(t *testing.T) {
	t.Parallel()
	for seed := range uint64(rounds(t, 20, 20, 5)) {
		random := rand.New(rand.NewPCG(seed, 0))
		var arrivals []fsm.Record
		want := map[string]int64{}
		for i := range 300 {
			id := numbered("u", i)
			own := []fsm.Record{takenAt(noon, put(id, "news", noon+day)), erase(id)}
			if want[id] = 0; random.IntN(2) == 0 {
				want[id] = noon + day
				own[1] = suppress(id, want[id])
			}
			if until := []int64{0, noon + 60*minute, noon + 9*day, fsm.Never}[random.IntN(4)]; until != 0 {
				want[id] = max(want[id], until)
				own = append(own, takenAt(noon, put(id, "optout", until)))
			}
			arrivals = append(arrivals, slices.Repeat(own, 1+random.IntN(2))...)
		}
		random.Shuffle(len(arrivals), func(a, b int) { arrivals[a], arrivals[b] = arrivals[b], arrivals[a] })
		whole, family, now := newGuardedShard(t), []*shard{newGuardedShard(t)}, int64(noon)
		for records := range slices.Chunk(arrivals, 100) {
			now += random.Int64N(10)
			wantOneOwner(whole, family, now, records)
			switch i := random.IntN(len(family)); random.IntN(4) {
			case 0:
				family = append(family, family[i].split(shardConfig.Shard+uint32(len(family))))
			case 1:
				family[i] = family[i].restored(shardConfig.Shard + uint32(i))
			}
		}
		for id, until := range want {
			got := int64(0)
			for _, s := range family {
				s.wantUser(now, id)
				got += s.suppressedUntil(now, id)
			}
			if got != until {
				t.Fatalf("seed %d: %s is suppressed until %d, want %d", seed, id, got, until)
			}
		}
	}
}
