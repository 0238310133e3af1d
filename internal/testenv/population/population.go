// Package population generates the users and memberships that Headcount is measured with.
//
// A population is not stored. Every membership is computed from its user's number, so it is the same in every run, any
// goroutine can read any part of it, and the right answer to a question about it can be computed.
package population

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// Lifetimes are spread evenly between these bounds, in seconds. Nothing expires in the first hour of a measurement.
const (
	LifetimeMin = 3600 + 60
	LifetimeMax = 14 * 24 * 3600
)

// SegmentsPerUser is how many segments each user of [Wide] and [Skewed] is in.
const SegmentsPerUser = 20

// Membership says that a user is in a segment.
type Membership struct {
	User     int   // from 0; [AppendID] makes an ID of it
	Segment  int   // an index into [Population.Titles]
	Lifetime int64 // in seconds, from an instant of the caller's choice
}

// Population is a fixed set of memberships. Its fields must not be changed.
type Population struct {
	Users       int
	Memberships int
	Titles      []string

	// In a pair, the first segment has the users below firstEnd, and the second those from secondStart on.
	firstEnd, secondStart int
	// In a skewed population, (segments+1)^u is the product of three entries, one for each digit of u in base 1,024.
	// That is several times quicker than math.Pow. It is nil in a pair.
	powers *[3][1024]float64
	// In a [Graded] population, this gives each of a user's memberships.
	graded func(user, place int) Membership
}

// Pair is two large segments. At scale 1, RU has 50,052,132 users, z12XTowIA2 has 45,235,009, and 20,052,132 are in both.
func Pair(scale float64) *Population {
	first, second, both := scaled(50_052_132, scale), scaled(45_235_009, scale), scaled(20_052_132, scale)
	return &Population{
		Users: first + second - both, Memberships: first + second, Titles: []string{"RU", "z12XTowIA2"},
		firstEnd: first, secondStart: first - both,
	}
}

// Wide is [Skewed] with 5,000 segments, and five million users at scale 1.
func Wide(scale float64) *Population { return Skewed(scaled(5_000_000, scale), 5000) }

// Skewed has users who are each in [SegmentsPerUser] distinct segments, titled s1, s2 and so on. A segment's number is
// drawn as floor((segments+1)^u) for a uniform u, so its size is about inversely proportional to its number.
func Skewed(users, segments int) *Population {
	if segments < SegmentsPerUser {
		panic("population: there are fewer segments than each user is in")
	}
	p := &Population{Users: users, Memberships: users * SegmentsPerUser, powers: new([3][1024]float64)}
	for place := range p.powers {
		for digit := range p.powers[place] {
			p.powers[place][digit] = math.Pow(float64(segments+1), math.Ldexp(float64(digit), -10*(place+1)))
		}
	}
	for i := range segments {
		p.Titles = append(p.Titles, "s"+strconv.Itoa(i+1))
	}
	return p
}

func scaled(n int, scale float64) int { return max(1, int(math.Round(float64(n)*scale))) }

// All yields every membership once, in the order of [Population.At].
func (p *Population) All() iter.Seq[Membership] {
	return func(yield func(Membership) bool) {
		for i := 0; i < p.Memberships && yield(p.At(i)); i++ {
		}
	}
}

// At returns membership i of [Population.Memberships]. The order is scattered as that of real events is: neighbours
// have nothing to do with each other.
func (p *Population) At(i int) Membership {
	// A permutation of the next power of two, repeated until it lands in range, permutes the range (cycle walking).
	width := bits.Len(uint(p.Memberships))
	n := int(permute(uint64(i), width))
	for n >= p.Memberships {
		n = int(permute(uint64(n), width))
	}
	switch {
	case p.powers != nil:
		return p.numbered(n)
	case p.graded != nil:
		perUser := p.Memberships / p.Users
		return p.graded(n/perUser, n%perUser)
	case n < p.firstEnd:
		return membership(n, 0)
	default:
		return membership(p.secondStart+n-p.firstEnd, 1)
	}
}

// numbered returns membership n of a skewed population, counted user by user.
func (p *Population) numbered(n int) Membership {
	var segments [SegmentsPerUser]int32
	user, place := n/SegmentsPerUser, n%SegmentsPerUser
	p.draw(segments[:place+1], user)
	return membership(user, int(segments[place]))
}

// AppendOf appends the memberships of one of the users.
func (p *Population) AppendOf(to []Membership, user int) []Membership {
	if p.powers != nil {
		var segments [SegmentsPerUser]int32
		p.draw(segments[:], user)
		for _, segment := range segments {
			to = append(to, membership(user, int(segment)))
		}
		return to
	}
	if p.graded != nil {
		for place := range p.Memberships / p.Users {
			to = append(to, p.graded(user, place))
		}
		return to
	}
	if user < p.firstEnd {
		to = append(to, membership(user, 0))
	}
	if user >= p.secondStart {
		to = append(to, membership(user, 1))
	}
	return to
}

// draw fills the slice with the first segments of a user of a skewed population.
func (p *Population) draw(segments []int32, user int) {
	var seen [16]uint64 // a bit for each segment modulo 1,024, which spares most searches
	for n, attempt := 0, uint64(user)<<32; n < len(segments); attempt++ {
		u := permute(attempt, 64)
		segment := int32(p.powers[0][u>>54]*p.powers[1][u>>44%1024]*p.powers[2][u>>34%1024]) - 1
		word, bit := &seen[segment>>6&15], uint64(1)<<(segment&63)
		if *word&bit == 0 || !slices.Contains(segments[:n], segment) {
			*word |= bit
			segments[n] = segment
			n++
		}
	}
}

func membership(user, segment int) Membership {
	random := permute(^(uint64(user)<<32 | uint64(segment)), 64) // inverted, to be independent of what draw uses
	return Membership{user, segment, LifetimeMin + int64(random%(LifetimeMax-LifetimeMin))}
}

// AppendID appends a user's ID: eleven letters and digits that look random, and differ from those of every other user.
func AppendID(to []byte, user int) []byte {
	const length, alphabet = 11, "0123456789abcdefghjkmnpqrstvwxyz"
	n := permute(uint64(user), 5*length)
	for range length {
		to = append(to, alphabet[n%32])
		n /= 32
	}
	return to
}

// permute maps the numbers of so many bits to each other, one to one and seemingly at random. Each step can be undone.
// The multipliers are those of SplitMix64.
func permute(n uint64, width int) uint64 {
	mask, half := ^uint64(0)>>(64-width), (width+1)/2
	for _, odd := range [...]uint64{0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb} {
		n = (n + 1) * odd & mask
		n ^= n >> half
	}
	return n
}
