package seed

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

func TestDemoIsBelievable(t *testing.T) {
	const users = 5000
	now := time.Now()
	sizes, weeks := map[string]int{}, map[int64]int{}
	runnersWithIntent := 0
	for number := 1; number <= users; number++ {
		held := demoMemberships(number, now)
		if !slices.Equal(held, demoMemberships(number, now)) {
			t.Fatalf("user %d differs from run to run", number)
		}
		in, kinds := map[string]bool{}, map[string]int{}
		for _, m := range held {
			kind, _, _ := strings.Cut(m.Segment, ":")
			in[m.Segment] = true
			kinds[kind]++
			sizes[m.Segment]++
			left := m.Expiry.Time().Sub(now)
			if weeks[int64(left/(7*24*time.Hour))]++; left < 59*time.Second || (m.Expiry == client.Never) != (m.Segment == "consent:opted-out") {
				t.Fatalf("%+v has %v left", m, left)
			}
		}
		if kinds["country"] != 1 || kinds["device"] != 1 || kinds["age"] != 1 || len(in) != len(held) ||
			in["customer:vip"] && !in["customer:buyer"] || in["consent:newsletter"] && in["consent:opted-out"] {
			t.Fatalf("user %d: %v", number, held)
		}
		if in["interest:running"] && in["intent:running-shoes"] {
			runnersWithIntent++
		}
	}
	if byChance := sizes["interest:running"] * sizes["intent:running-shoes"] / users; runnersWithIntent < 3*byChance {
		t.Errorf("%d runners look for shoes, and %d would by chance", runnersWithIntent, byChance)
	}
	for week := range int64(8) {
		if weeks[week] < users/10 {
			t.Errorf("%d memberships expire in week %d", weeks[week], week)
		}
	}
}

func TestDemoCountsMoveWithinMinutes(t *testing.T) {
	now := time.Now()
	sizes, gone := map[string]int{}, map[string]int{}
	for number := 1; number <= 5000; number++ {
		for _, m := range demoMemberships(number, now) {
			if sizes[m.Segment]++; m.Expiry.Time().Before(now.Add(5 * time.Minute)) {
				if gone[m.Segment]++; number == demoExample {
					t.Errorf("the user who is suggested soon loses %s", m.Segment)
				}
			}
		}
	}
	moving := 0
	for title, size := range sizes {
		if 20*gone[title] > size {
			moving++
		}
	}
	if 2*moving < len(sizes) || 4*gone[demoWatched] < sizes[demoWatched] || gone["consent:opted-out"] > 0 {
		t.Errorf("%d segments lose a twentieth in five minutes: %v of %v", moving, gone, sizes)
	}
}

func TestDemoTablesAreConsistent(t *testing.T) {
	earlier := map[string]bool{}
	for _, choices := range demoChoices {
		sum := 0.0
		for _, c := range choices {
			earlier[c.title], sum = true, sum+c.percent
		}
		if sum != 100 {
			t.Errorf("%v add up to %v percent", choices, sum)
		}
	}
	for _, trait := range demoTraits {
		for _, given := range trait.given {
			if !earlier[given.title] {
				t.Errorf("%s depends on %s, which does not come before it", trait.title, given.title)
			}
		}
		earlier[trait.title] = true
	}
}

func TestDemoSuggestsNothingAfterAFailure(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 403, Detail: "the token lacks the role"})
	var out bytes.Buffer
	err := Run(t.Context(), Options{URL: server.URL, Users: 10, Demo: true, Out: &out})
	if err == nil || !strings.Contains(err.Error(), "lacks the role") || out.Len() > 0 {
		t.Errorf("error %v, report %q", err, &out)
	}
}
