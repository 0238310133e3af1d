package population

import "strconv"

// Graded has 30 million memberships at scale 1, five for each user. Its segments s5m, s500k, s50k, s30k, s20k and s100 then
// have so many users, and the small ones are parts of s5m. The segment last has the 32nd of the users with the greatest IDs.
func Graded(scale float64) *Population {
	const last, others = 6, 100 // the segment of that title, and how many more there are for each place
	users := scaled(6_000_000, scale)
	p := &Population{Users: users, Memberships: gradedPlaces * users, Titles: []string{"s5m", "s500k", "s50k", "s30k", "s20k", "s100", "last"}}
	for i := range gradedPlaces * others {
		p.Titles = append(p.Titles, "other"+strconv.Itoa(i))
	}
	p.graded = func(user, place int) Membership {
		switch {
		case place == 0 && user < scaled(5_000_000, scale):
			return membership(user, 0)
		case place == 1:
			for i, end := range [...]int{500_000, 550_000, 580_000, 600_000, 600_100} {
				if user < scaled(end, scale) {
					return membership(user, 1+i)
				}
			}
		case place == 2 && AppendID(make([]byte, 0, 16), user)[0] == 'z':
			return membership(user, last)
		}
		return membership(user, last+1+place*others+user%others)
	}
	return p
}

const gradedPlaces = 5
