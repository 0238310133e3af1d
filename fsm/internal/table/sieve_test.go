package table

import (
	"math/bits"
	"testing"
)

func TestASieveKeepsItsMarksWhenALeafNeedsMoreRoom(t *testing.T) {
	s := NewSieve(2, 2, 0)
	s.Watch(0, 0)
	s.Watch(1, 1)
	for _, users := range []int{999, LeafUsersMax} {
		members := make([]Membership, users)
		for i := range members {
			members[i] = Membership{Key{Lo: uint64(i)}, uint32(min(i%3, 1)), 1}
		}
		h, _ := headerFor(members, outlook{})
		l := make(Leaf, (h.needed()+7)&^7)
		l.encode(h, members)
		s.Take(l)
	}
	for set, want := range []int{(999 + LeafUsersMax) / 3, (999 + LeafUsersMax) / 3 * 2} {
		var users Set
		s.Drain(set, &users)
		got := 0
		for _, word := range users {
			got += bits.OnesCount64(word)
		}
		if got != want {
			t.Errorf("set %d has %d users, want %d", set, got, want)
		}
	}
}
