package seed

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"headcount/client"
)

// The users of the demonstration are the visitors of an imaginary European shop. Each has one country, one device and
// one age. The other segments are traits, which are likelier for those who have certain others.

// demoUsers is how many users there are when no number is given.
const demoUsers = 40_000

// demoExample is the number of the user whom the report suggests to look up, and who therefore stays.
const demoExample = 1

// proportion is a segment with a percentage of some users.
type proportion struct {
	title   string
	percent float64
}

// demoChoices are groups of segments. Every user is in exactly one of each group.
var demoChoices = [][]proportion{
	{
		{"country:germany", 27},
		{"country:united-kingdom", 19},
		{"country:france", 15},
		{"country:spain", 10},
		{"country:italy", 9},
		{"country:netherlands", 7},
		{"country:poland", 6},
		{"country:sweden", 3.5},
		{"country:austria", 2.5},
		{"country:portugal", 1},
	},
	{{"device:android", 41}, {"device:iphone", 30}, {"device:desktop", 23}, {"device:tablet", 6}},
	{{"age:18-24", 16}, {"age:25-34", 29}, {"age:35-49", 33}, {"age:50-plus", 22}},
}

// demoChoiceDays is for how long after a user's last visit the segments of demoChoices last.
const demoChoiceDays = 60

// Some users are on the site at present, and their visits end one after another. Those who are not registered are then
// forgotten, except for an opt-out. So most counts move from the first minutes on.
const (
	demoWatched      = "visit:on-site"
	demoVisitPercent = 30
	demoVisitMax     = 30 * time.Minute
)

// forever stands for the days of a permanent membership.
const forever = 0

// trait is a segment that a user is in by chance.
type trait struct {
	title   string
	days    int          // that a membership lasts after the user's last visit
	percent float64      // of the users who are in none of given
	given   []proportion // of the users who are in an earlier segment; the first that applies counts
}

var demoTraits = []trait{
	{"interest:sports", 30, 27, []proportion{{"age:18-24", 38}}},
	{"interest:football", 30, 3, []proportion{{"interest:sports", 58}}},
	{"interest:fitness", 30, 7, []proportion{{"interest:sports", 34}}},
	{"interest:running", 30, 1.5, []proportion{{"interest:fitness", 46}, {"interest:sports", 14}}},
	{"interest:cycling", 30, 3, []proportion{{"country:netherlands", 36}, {"interest:running", 24}}},
	{"interest:yoga", 30, 2, []proportion{{"interest:fitness", 27}}},
	{"interest:travel", 30, 22, []proportion{{"age:25-34", 34}}},
	{"interest:hiking", 30, 2, []proportion{{"country:austria", 35}, {"interest:travel", 21}}},
	{"interest:photography", 30, 3, []proportion{{"interest:hiking", 33}, {"interest:travel", 15}}},
	{"interest:cooking", 30, 17, []proportion{{"country:italy", 35}, {"country:france", 29}}},
	{"interest:wine", 30, 2, []proportion{{"age:18-24", 1}, {"interest:cooking", 32}}},
	{"interest:vegan", 30, 1, []proportion{{"interest:yoga", 26}, {"interest:cooking", 8}}},
	{"interest:technology", 30, 16, []proportion{{"device:desktop", 29}}},
	{"interest:gaming", 30, 4, []proportion{{"age:18-24", 42}, {"interest:technology", 30}}},
	{"interest:music", 30, 19, []proportion{{"age:18-24", 44}}},
	{"interest:fashion", 30, 12, []proportion{{"device:iphone", 25}}},
	{"interest:parenting", 30, 1, []proportion{{"age:35-49", 27}, {"age:25-34", 16}}},
	{"interest:gardening", 30, 4, []proportion{{"age:50-plus", 28}}},
	{"interest:finance", 30, 6, []proportion{{"interest:technology", 19}}},
	{"interest:cars", 30, 8, []proportion{{"country:germany", 17}}},

	{"intent:running-shoes", 10, 0.4, []proportion{{"interest:running", 37}, {"interest:fitness", 8}}},
	{"intent:e-bike", 14, 0.3, []proportion{{"interest:cycling", 19}}},
	{"intent:flights", 7, 1.5, []proportion{{"interest:travel", 26}}},
	{"intent:hotels", 7, 0.7, []proportion{{"intent:flights", 61}, {"interest:travel", 7}}},
	{"intent:laptop", 14, 1, []proportion{{"interest:gaming", 15}, {"interest:technology", 11}}},
	{"intent:electric-car", 21, 0.2, []proportion{{"interest:cars", 13}}},
	{"intent:mortgage", 21, 0.3, []proportion{{"interest:parenting", 8}, {"interest:finance", 6}}},

	{"customer:registered", 90, 24, []proportion{{"intent:running-shoes", 55}, {"interest:fashion", 41}}},
	{"customer:buyer", 90, 0, []proportion{{"customer:registered", 47}}},
	{"customer:repeat-buyer", 90, 0, []proportion{{"customer:buyer", 36}}},
	{"customer:vip", 90, 0, []proportion{{"customer:repeat-buyer", 12}}},
	{"customer:abandoned-cart", 5, 1, []proportion{{"intent:running-shoes", 29}, {"intent:laptop", 24}, {"customer:registered", 8}}},
	{"consent:newsletter", 90, 2, []proportion{{"customer:buyer", 62}, {"customer:registered", 31}}},
	{"consent:opted-out", forever, 7, []proportion{{"consent:newsletter", 0}, {"country:germany", 13}}},
}

func demoID(number int) string { return fmt.Sprint("user-", number) }

// demoMemberships returns the memberships of one user. The segments, and the time that each has left, depend on the number alone.
func demoMemberships(number int, now time.Time) (held []client.Membership) {
	random := rand.New(rand.NewPCG(uint64(number), 0))
	// The part of each lifetime that has passed. More users were seen lately than long ago.
	passed := random.Float64() * (0.4 + 0.6*random.Float64())
	id := demoID(number)
	join := func(title string, days int) {
		left := time.Hour + time.Duration((1-passed)*float64(days)*float64(24*time.Hour))
		expiry := client.At(now.Add(left))
		if days == forever {
			expiry = client.Never
		}
		held = append(held, client.Membership{ID: id, Segment: title, Expiry: expiry})
	}
	isIn := func(s proportion) bool {
		return slices.ContainsFunc(held, func(m client.Membership) bool { return m.Segment == s.title })
	}
	for _, choices := range demoChoices {
		join(choose(choices, 100*random.Float64()), demoChoiceDays)
	}
	for _, t := range demoTraits {
		percent := t.percent
		if i := slices.IndexFunc(t.given, isIn); i >= 0 {
			percent = t.given[i].percent
		}
		if 100*random.Float64() < percent {
			join(t.title, t.days)
		}
	}
	if number == demoExample || 100*random.Float64() >= demoVisitPercent {
		return held
	}
	end := client.At(now.Add(seedLifetimeMin + time.Duration(random.Float64()*random.Float64()*float64(demoVisitMax-seedLifetimeMin))))
	if !isIn(proportion{title: "customer:registered"}) {
		for i, m := range held {
			if m.Expiry != client.Never {
				held[i].Expiry = end
			}
		}
	}
	return append(held, client.Membership{ID: id, Segment: demoWatched, Expiry: end})
}

// choose returns the segment in whose range a percentile lies.
func choose(choices []proportion, percentile float64) string {
	for _, c := range choices {
		if percentile -= c.percent; percentile < 0 {
			return c.title
		}
	}
	return choices[0].title
}
