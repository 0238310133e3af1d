package systemtest

import (
	"net/http"
	"slices"
	"testing"

	"headcount/systemtest/internal/harness"
)

func TestConsoleAsksBeforeItUsesAnEmptyExclusion(t *testing.T) {
	harness.ParallelHeavy(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "ann", "bob")
	s.put("consent:opted-out", "never", "bob")
	s.awaitMembers("ann", "bob")
	b := openConsole(t, underPrefix(s.Nodes[0]))
	download := func(button string, want ...string) {
		t.Helper()
		got := slices.Concat(readCSV(t, b.Download("audience.csv", func() { b.TabTo("#members [name="+button+"]", "\r") }))...)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("the file has %q, want %q", got, want)
		}
	}
	b.Follow("#audience?all=vip")
	b.TabTo("#none", "opted-out\r")
	b.Shows(".chips a", "vip", "consent:opted-out")
	download("csv", "ann")

	b.TabTo("#none", "bounced\r")
	b.Shows(".chips a", "vip", "consent:opted-out", "bounced")
	b.TabTo("#members [name=csv]", "\r")
	b.Sees("No file was saved. This audience excludes bounced, which has no members.")
	b.Look("empty-exclusion")
	download("confirm", "ann")

	b.TabTo("[name=audience]", "mail\r")
	b.Sees("Not saved. This audience excludes bounced,")
	s.await(http.MethodGet, "/audiences/mail?consistency=linearizable", "", http.StatusNotFound, "")
	b.TabTo(".editor [name=confirm]", "\r")
	s.await(http.MethodGet, "/audiences/mail", "", http.StatusOK, "NOT bounced")

	s.run("saved", "put", "nested", "vip AND NOT (missing AND NOT absent)").Want(t, 0, "saved")
	b.Follow("#audiences/nested")
	b.Sees("missing AND NOT absent")
	b.TabTo("#members [name=csv]", "\r")
	b.Sees("This audience excludes missing, which")
}
