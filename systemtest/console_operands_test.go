package systemtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestConsoleCategoriesSamplesAndLaterLists(t *testing.T) {
	harness.ParallelHeavy(t)
	model := lifetimes{"car:*": {"star": 30}, "no mail": {"u000": 30}}
	for i := range 200 {
		model.add(fmt.Sprint("car:", i%7), fmt.Sprintf("u%03d", i), []int{3, 30}[i%2])
	}
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: follow.Allowed})
	model.post(t, n)
	members := func(args ...string) []string {
		return strings.Fields(harness.Command(t, slices.Concat([]string{"members", "--url", n.Base}, args)...).Stdout)
	}
	b := openConsole(t, underPrefix(n))
	b.TabTo(`[href="#audience"]`, "\r")
	b.TabTo("#any", "car:*\r")
	b.Shows("#count-now strong", "201")
	b.TabTo("#none", "nix*\r")
	b.Sees("No segment with users begins with nix.")
	b.TabTo(`[aria-label="Remove nix*"]`, "\r")
	b.TabTo("#none", "no *\r")
	b.Shows("#count-now strong", "200")
	b.TabTo("#none", "car:*")
	b.Shows("#none-options:not([aria-busy]) .name", "car:*")
	b.Press("#none", kb.ArrowDown+"\r")
	b.Shows("#count-now strong", "199")
	b.Shows(".category .name", "car:*", "no *")

	const q = `car:* AND NOT "no "* AND NOT "car:*" AND NOT SAMPLE(25%, "holdout (a)")`
	b.TabTo("#sample", "A")
	b.TabTo("#sample-percent", "25") // a field that Tab reaches has its text selected
	b.TabTo("#sample-name", "holdout (a)")
	b.Sees("The sample has changed")
	b.Press("#sample-name", "\r")
	now, later := members(q), members(q, "--at", "10d")
	if len(now) >= 199 || len(later) == 0 || len(later) >= len(now) {
		t.Fatalf("%d members now, and %d later", len(now), len(later))
	}
	b.Shows("#count-now strong", fmt.Sprint(len(now)))

	b.TabTo("#members [name=day]", "01")
	b.TabTo("#members [name=examples]", "\r")
	b.Sees("Choose today or a later day")
	b.Value(fmt.Sprintf(`document.querySelector("#members [name=day]").value = %q`, time.Now().AddDate(0, 0, 10).Format(time.DateOnly)))
	b.TabTo("#members [name=examples]", "\r")
	b.Shows(".examples li", later[:10]...)
	got := slices.Concat(readCSV(t, b.Download("audience.csv", func() { b.TabTo("#members [name=csv]", "\r") }))...)
	if !slices.Equal(got, later) {
		t.Errorf("the file has %q, want %q", got, later)
	}
	b.Look("operands")

	b.TabTo("[name=audience]", "cars\r")
	b.Shows("#definition code", q)
	b.TabTo("#in-builder", "\r")
	b.Shows("#count-now strong", fmt.Sprint(len(now)))
	b.Shows(".category .name", "car:*", "no *")
	b.Until(`["sample", "sample-percent", "sample-name"].map(id => document.getElementById(id).value).join() === "without,25,holdout (a)"`)
}
