package population

import "math/rand/v2"

const (
	// SegmentsPerView is how many segments each view of a session writes. They are the same in all its views.
	SegmentsPerView = 3

	// A session has ten views on average.
	viewsMin, viewsMax = 5, 15

	viewSeconds = 20 // between two views of a session
)

// Views is the writes of a site that tags its visitors on every page view, the same in every run.
//
// So many sessions are open at once that [dayGap] writes lie between two views of one session. Every tenth session is
// of a new user. The others renew memberships of the population, and no two of them the same one until nearly all have
// had their turn.
type Views struct {
	day    *Day
	random *rand.Rand
	open   []session
	writes int
}

type session struct {
	user     int
	segments [SegmentsPerView]int
	left     int // views

	firstNumber int // of the first membership, if the user is of the population; the others follow it
	noted       int // how many of the memberships the day has counted
}

// Views returns writes that count in [Day.Added] and [Day.Renewed], in place of those of [Day.Next]. The Views of one day
// have different sessions, and one goroutine uses them at a time.
func (d *Day) Views() *Views {
	return &Views{day: d, random: rand.New(rand.NewPCG(3, 4)), open: make([]session, max(d.gap/SegmentsPerView, 1))}
}

// Round returns the number of writes in which every open session has one view. The first round has no repeats.
func (v *Views) Round() int { return len(v.open) * SegmentsPerView }

// Next returns the next write, and when its view happens, in seconds from the first. Its lifetime has no meaning.
func (v *Views) Next() (_ Membership, second int64) {
	round, s, place := v.writes/v.Round(), &v.open[v.writes%v.Round()/SegmentsPerView], v.writes%SegmentsPerView
	v.writes++
	if place == 0 {
		if s.left == 0 {
			*s = v.day.beginSession(v.drawViews(round == 0))
		}
		s.left--
	}
	if s.noted == place {
		v.day.noteWritten(s, place)
		s.noted++
	}
	return membership(s.user, s.segments[place]), int64(round) * viewSeconds
}

// drawViews returns the views of a new session, or those that are left of one which is met at a random moment.
func (v *Views) drawViews(isUnderWay bool) int {
	for {
		views := viewsMin + v.random.IntN(viewsMax-viewsMin+1)
		if !isUnderWay {
			return views
		}
		if left := 1 + v.random.IntN(viewsMax); left <= views { // a long session is met more often than a short one
			return left
		}
	}
}

// beginSession takes the users in the order of their numbers, which says nothing about their IDs or their rows.
func (d *Day) beginSession(views int) session {
	const turns = SegmentsPerUser / SegmentsPerView // that a user can have with other segments
	number, people := d.sessions, d.people
	d.sessions++
	s := session{user: number % people.Users, left: views}
	s.firstNumber = s.user*SegmentsPerUser + number/people.Users%turns*SegmentsPerView
	for place := range s.segments {
		s.segments[place] = people.numbered(s.firstNumber + place).Segment
	}
	if number%10 == 9 {
		s.user = people.Users + number
	}
	return s
}

func (d *Day) noteWritten(s *session, place int) {
	if s.user >= d.people.Users {
		d.Added[s.segments[place]]++
	} else {
		d.noteRenewed(s.firstNumber + place)
	}
}
