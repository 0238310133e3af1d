package population

import (
	"math"
	"reflect"
	"testing"

	"headcount/internal/audience"
)

// sets returns the lifetimes of a population, by title and user.
func sets(t *testing.T, p *Population) map[string]map[int]int64 {
	all := map[string]map[int]int64{}
	for m := range p.All() {
		title := p.Titles[m.Segment]
		if all[title] == nil {
			all[title] = map[int]int64{}
		}
		if _, twice := all[title][m.User]; twice {
			t.Fatalf("%+v comes twice", m)
		}
		all[title][m.User] = m.Lifetime
	}
	return all
}

func TestBothViewsHaveTheSameMemberships(t *testing.T) {
	for name, p := range map[string]*Population{"pair": Pair(0.001), "wide": Wide(0.001), "least": Pair(0), "full": Skewed(9, SegmentsPerUser)} {
		all, total := sets(t, p), 0
		for user := range p.Users {
			for _, m := range p.AppendOf(nil, user) {
				if total++; m.User != user || all[p.Titles[m.Segment]][user] != m.Lifetime {
					t.Fatalf("%s: user %d has %+v, which All does not yield", name, user, m)
				}
			}
		}
		if total != p.Memberships {
			t.Errorf("%s: the users have %d memberships, want %d", name, total, p.Memberships)
		}
	}
}

func TestSizes(t *testing.T) {
	if p := Pair(1); p.Users != 75_235_009 || p.Memberships != 95_287_141 {
		t.Errorf("pair has %d users and %d memberships", p.Users, p.Memberships)
	}
	if p := Wide(1); p.Users != 5_000_000 || p.Memberships != 100_000_000 || len(p.Titles) != 5000 {
		t.Errorf("wide has %d users, %d memberships and %d segments", p.Users, p.Memberships, len(p.Titles))
	}
	if all := sets(t, Pair(0.001)); len(all["RU"]) != 50_052 || len(all["z12XTowIA2"]) != 45_235 {
		t.Errorf("a thousandth of pair has %d and %d users", len(all["RU"]), len(all["z12XTowIA2"]))
	}
}

// The first 100,000 memberships of a fill are a fair sample of users, segments and lifetimes.
func TestTheOrderIsScattered(t *testing.T) {
	const sample = 100_000
	p := Wide(1)
	users, fractions := map[int]bool{}, map[string]float64{}
	count := func(what string, is bool) {
		if is {
			fractions[what] += 1.0 / sample
		}
	}
	for i := range sample {
		m := p.At(i)
		if m.Lifetime < LifetimeMin || m.Lifetime >= LifetimeMax {
			t.Fatalf("the lifetime of %+v is out of bounds", m)
		}
		count("new user", !users[m.User])
		count("rising user", m.User < p.At(i+1).User)
		count("first week", m.Lifetime < LifetimeMax/2)
		count("s50 to s499", m.Segment+1 >= 50 && m.Segment+1 < 500)
		count("s500 to s5000", m.Segment+1 >= 500)
		users[m.User] = true
	}
	// A decade of segments gets log(10)/log(5001) = 0.27 of the draws, and a tenth of all draws are repeats.
	for what, want := range map[string]float64{"new user": 0.99, "rising user": 0.5, "first week": 0.5, "s50 to s499": 0.3, "s500 to s5000": 0.3} {
		if math.Abs(fractions[what]-want) > 0.01 {
			t.Errorf("%s: the fraction is %.3f, want %.2f", what, fractions[what], want)
		}
	}
}

func TestIDsAreDistinct(t *testing.T) {
	seen := map[string]bool{}
	for user := range 100_000 {
		id := string(AppendID(nil, user))
		if len(id) != 11 || seen[id] {
			t.Fatalf("user %d has the ID %q", user, id)
		}
		seen[id] = true
	}
}

func TestAnswersEqualPlainSets(t *testing.T) {
	const filled = 1_800_000_000
	p := Wide(0.0005)
	all := sets(t, p)
	member := func(title int) audience.Term { return audience.Term{Operand: title} }
	expr := audience.Expr{Operands: audience.Segments("s2", "s30", "s1", "typo"), Root: audience.Term{Op: audience.And, Args: []audience.Term{
		{Op: audience.Or, Args: []audience.Term{member(0), member(1), member(3)}},
		{Op: audience.Not, Args: []audience.Term{member(2)}},
	}}}
	for _, elapsed := range []int64{0, LifetimeMax / 2} {
		want := audience.Result{Sizes: make([]int64, len(expr.Operands)), Segments: map[string]int64{}}
		for i, title := range expr.Operands.Labels() {
			for _, lifetime := range all[title] {
				if lifetime > elapsed {
					want.Sizes[i]++
				}
			}
		}
		for user := range p.Users {
			in := func(title string) bool { return all[title][user] > elapsed }
			if !in("s2") && !in("s30") || in("s1") {
				continue
			}
			want.Users++
			for title := range all {
				if in(title) {
					want.Segments[title]++
				}
			}
		}
		got := p.Answers(filled, audience.Query{Expr: expr, Now: filled, At: filled + elapsed, Rank: true})[0]
		if want.Users == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("after %d s: %d users of %v in %d segments, want %d of %v in %d",
				elapsed, got.Users, got.Sizes, len(got.Segments), want.Users, want.Sizes, len(want.Segments))
		}
	}
}

func BenchmarkAt(b *testing.B) {
	for name, p := range map[string]*Population{"pair": Pair(1), "wide": Wide(1)} {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				p.At(i % p.Memberships)
			}
		})
	}
}
