package fsm_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
)

func countOf(t *testing.T, m *fsm.Machine, text string) int64 {
	t.Helper()
	e, err := audience.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	result, err := m.Audience(t.Context(), audience.Query{Expr: e, Now: noon})
	if err != nil {
		t.Fatal(err)
	}
	return result.Users
}

// The IDs, the names and the hash key are fixed, so the test cannot fail by chance.
func TestSamplesHaveTheirShareAloneAndInPairs(t *testing.T) {
	t.Parallel()
	const users = 1_000_000
	s := newShard(t)
	s.propose(settings{Revision: 2, SegmentsMax: 1})
	for first := 0; first < users; first += 1000 {
		var records []fsm.Record
		for user := first; user < first+1000; user++ {
			records = append(records, put(fmt.Sprint(user), "all", noon+day))
		}
		s.write(noon, records...)
	}
	var worst float64
	want := func(share float64, samples string) {
		got := float64(countOf(t, s.Machine, "all AND "+samples))
		deviation := math.Sqrt(users * share * (1 - share))
		if math.Abs(got-users*share) > 4*deviation {
			t.Errorf("%s has %v of %d users", samples, got, users)
		} else if deviation > 0 {
			worst = max(worst, math.Abs(got-users*share)/deviation)
		}
	}
	names := []string{"spring", "Spring", "spring2", "a", "b", "1", "2"}
	for i, name := range names {
		for _, percent := range []float64{0, 0.01, 1, 10, 50, 99.9, 100} {
			want(percent/100, fmt.Sprintf("SAMPLE(%v%%, %q)", percent, name))
		}
		want(0, fmt.Sprintf("SAMPLE(10%%, %q) AND NOT SAMPLE(20%%, %[1]q)", name))
		for _, other := range names[:i] {
			want(0.1*0.1, fmt.Sprintf("SAMPLE(10%%, %q) AND SAMPLE(10%%, %q)", name, other))
			want(0.5*0.5, fmt.Sprintf("SAMPLE(50%%, %q) AND NOT SAMPLE(50%%, %q)", name, other))
		}
	}
	t.Logf("the worst is %.2f standard deviations off", worst)
}

// Control groups outlast upgrades, so these are the users of every release.
func TestSamplesNeverChange(t *testing.T) {
	var in []string
	for _, id := range strings.Fields("a b c d e f g h i j k l m n o p q r s t u v w x y z") {
		if fsm.InSample([16]byte{1, 2, 3}, []byte(id), audience.Operand{Kind: audience.Sample, Name: "spring", Share: 400_000}) {
			in = append(in, id)
		}
	}
	if got := strings.Join(in, " "); got != "g h i j k o p q r t v w x y" {
		t.Errorf("the sample has %s", got)
	}
}
