package population

import "strconv"

// Graded has 6 million users at scale 1, with perUser memberships each. Its segments s5m, s500k, s50k, s30k, s20k and s100 then
// have so many users, and the small ones are parts of s5m. The segment last has the 32nd of the users with the greatest IDs.
// The small segments are empty if perUser is less than 2, and last is if it is less than 3.
func Graded(scale float64, perUser int) *Population {
	const last, others = 6, 100 // the segment of that title, and how many more there are for each place
	users := scaled(6_000_000, scale)
	p := &Population{Users: users, Memberships: perUser * users, Titles: []string{"s5m", "s500k", "s50k", "s30k", "s20k", "s100", "last"}}
	for i := range perUser * others {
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
