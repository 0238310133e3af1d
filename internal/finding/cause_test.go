package finding

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// outline returns the codes of a list, each consequence with its cause.
func outline(list []Finding) string {
	var words []string
	for _, f := range list {
		words = append(words, strings.TrimSuffix(fmt.Sprint(f.Code, "<", f.Cause), "<"))
	}
	return strings.Join(words, " ")
}

func TestAConsequenceIsNeverShownWithoutItsCause(t *testing.T) {
	down := New(PostgresDown, "refused")
	unchecked := New(CheckFailed, "refused").MayFollow("it waits", PostgresDown)
	var w Watch
	var reported []Finding
	now := time.Now()
	pass := func(seconds int, seen []Finding, want ...string) {
		t.Helper()
		var got []string
		for range seconds {
			now = now.Add(time.Second)
			reported = w.Look(seen, reported, Moment{now.Unix(), now})
			got = append(got, outline(Records{}.Show(reported)))
		}
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Errorf("the list was %q, want %q", got, want)
		}
	}
	pass(5, []Finding{unchecked}, "") // an idle shard has not noticed yet
	pass(20, []Finding{unchecked, down}, "", "postgres-failing", "postgres-failing postgres-unchecked<postgres-failing")
	if f := reported[1]; f.String() != "it waits: repair postgres-failing, which causes this finding" {
		t.Errorf("the consequence says %q", f)
	}
	pass(10, []Finding{unchecked}, "")
	pass(10, []Finding{unchecked}, "", "postgres-unchecked")
	if f := reported[0]; f.Message != "refused" || f.Advice != CheckFailed.Kind().Advice {
		t.Errorf("alone, it says %q", f)
	}
}

func TestCausesAndRecords(t *testing.T) {
	unset, down, failing := New(PostgresUnset, "no URL"), New(PostgresDown, "refused"), New(WebhookFailing, "500").At(1)
	follow := func(f, cause Finding) Finding { return f.MayFollow("", cause.Code).explained([]Finding{cause}) }
	behind := follow(New(WebhookBehind, "2m"), failing)
	for name, c := range map[string]struct {
		records  Records
		reported []Finding
		want     string
	}{
		"a chain leads to its beginning": {
			nil,
			[]Finding{unset, follow(down, unset), follow(failing, down), behind},
			"postgres-url-missing postgres-failing<postgres-url-missing webhook-failing<postgres-url-missing webhook-behind<postgres-url-missing",
		},
		"one shard fails for a reason of its own": {nil, []Finding{unset, follow(down, unset), down}, "postgres-url-missing postgres-failing"},
		"the receiver failed before the outage":   {Records{{Finding: failing}}, []Finding{down, follow(failing, down)}, "postgres-failing webhook-failing"},
		"the cause is dismissed":                  {Records{{Finding: failing, Dismissed: true}}, []Finding{failing, behind}, "webhook-behind"},
	} {
		if got := outline(c.records.Show(Merge(c.reported))); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}

	// Older nodes end when the document has a field that they do not know.
	changes := new(Recorder).Changes(nil, Evidence{Reported: Merge([]Finding{down, follow(failing, down), failing.On("n1")})}, time.Now())
	if text, err := json.Marshal(changes); err != nil || len(changes) != 1 || strings.Contains(string(text), `"cause"`) {
		t.Errorf("the document gets %s (%v)", text, err)
	}
}

// A receiver takes a request now and then, so no alert of its failure lasts, while its webhook falls ever further behind.
func TestACauseThatComesAndGoesHidesNothingForLong(t *testing.T) {
	failing := New(WebhookFailing, "500")
	behind := New(WebhookBehind, "2m").MayFollow("", WebhookFailing)
	var w Watch
	var reported []Finding
	now := time.Now()
	pass := func(seconds int, seen ...Finding) (alone int) {
		for range seconds {
			now = now.Add(time.Second)
			reported = w.Look(seen, reported, Moment{now.Unix(), now})
			if slices.ContainsFunc(Records{}.Show(reported), func(f Finding) bool { return f.Code == WebhookBehind && f.Cause == "" }) {
				alone++
			}
		}
		return alone
	}
	flap := func(minutes int) (alone int) {
		for range 2 * minutes {
			alone += pass(20, behind, failing) + pass(10, behind)
		}
		return alone
	}
	flap(6)
	if alone := flap(10); alone != 600 {
		t.Errorf("it is a problem of its own for %d of 600 seconds", alone)
	}
	pass(180, behind, failing)
	if alone := pass(600, behind, failing) + pass(10, behind) + pass(600, behind, failing); alone != 0 {
		t.Errorf("with a lasting cause that is interrupted once, it is a problem of its own for %d seconds", alone)
	}
}
