package population

import "math/rand/v2"

// dayGap is how many writes lie between two of one membership, at least. That is twice the rows of the largest flush by
// default, and more than a second of what PostgreSQL takes, so the later write is neither folded nor without effect.
const dayGap = 200_000

// Day is the writes of an ordinary day to a skewed population, the same in every run. One draw in ten is a membership of a new
// user. The others are renewals, of users who are drawn by a power law: the most active fraction x of them gets the cube root of
// x of the draws, so 1% get a fifth of the draws. One goroutine uses a Day at a time.
type Day struct {
	Added   []int64 // by segment: the new memberships that Next has returned
	Renewed int     // how many different memberships of the population Next has returned

	people *Population
	random *rand.Rand
	gap    int // dayGap, or less in a population too small for that
	tenths int // of the draws are new users

	// A membership of the population has the number user × SegmentsPerUser + place.
	drawn   []int32 // such numbers, or -1 for a new user
	freed   int     // the draws before this one may come again
	apart   int     // len(drawn) - freed stays at or below it
	taken   []bool  // by number: it is in drawn[freed:]
	written []bool  // by number

	// Since the last call of Repeat:
	times, firstDraw, writes int

	sessions int // that its [Views] have begun
}

// Day begins a day on which each draw is written once.
func (p *Population) Day() *Day {
	gap := min(dayGap, p.Memberships/4)
	return &Day{
		Added: make([]int64, len(p.Titles)), people: p, random: rand.New(rand.NewPCG(1, 2)), gap: gap, tenths: 1, apart: gap,
		taken: make([]bool, p.Memberships), written: make([]bool, p.Memberships), times: 1,
	}
}

// Mix makes tenths in ten of the further draws new users.
func (d *Day) Mix(tenths int) { d.tenths = tenths }

// Repeat has each further draw written so many times, and no more: a membership is not drawn again until there have been
// half as many draws as the population has memberships. The writes of the first gap are all first ones.
func (d *Day) Repeat(times int) {
	d.times, d.firstDraw, d.writes, d.apart = times, len(d.drawn), 0, d.people.Memberships/2
}

// Next returns the next write. Its lifetime has no meaning.
func (d *Day) Next() Membership {
	// Writes take turns among lanes. Each lane goes through the same draws, one gap of writes behind the next.
	round, lane, lead := d.writes/d.times, d.writes%d.times, d.gap/d.times+1
	d.writes++
	at := d.firstDraw + round + lane*lead
	for len(d.drawn) <= at {
		d.drawn = append(d.drawn, d.draw())
	}
	number := int(d.drawn[at])
	if number < 0 {
		segment := d.people.At(at % d.people.Memberships).Segment
		if lane == d.times-1 || round < lead { // no lane has been here before
			d.Added[segment]++
		}
		return membership(d.people.Users+at, segment)
	}
	d.noteRenewed(number)
	return d.people.numbered(number)
}

func (d *Day) noteRenewed(number int) {
	if !d.written[number] {
		d.written[number] = true
		d.Renewed++
	}
}

func (d *Day) draw() int32 {
	for ; len(d.drawn)-d.freed > d.apart; d.freed++ {
		if number := d.drawn[d.freed]; number >= 0 {
			d.taken[number] = false
		}
	}
	if len(d.drawn)%10 >= 10-d.tenths {
		return -1
	}
	for {
		u := d.random.Float64()
		if number := int(u*u*u*float64(d.people.Users))*SegmentsPerUser + d.random.IntN(SegmentsPerUser); !d.taken[number] {
			d.taken[number] = true
			return int32(number)
		}
	}
}
