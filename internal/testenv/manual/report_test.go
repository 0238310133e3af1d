package manual

import (
	"fmt"
	"strings"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

// The week is cut short: the page's commands compare with a tick of a moment ago.
func TestAWeeklyReport(t *testing.T) {
	testenv.Slow(t)
	needPrograms(t, "bash")
	_, o := startCluster(t, local.Options{Settings: local.Settings{"tick": {`schedule: "0 0 29 2 *"`}}})
	terminal := openTerminal(t, o.Port)
	week := example{output: "…\n", code: fmt.Sprintf(`cd %q; export PATH=$PWD:$PATH
headcount put ann sports --expires-in 3d
for id in ann bob; do headcount put $id summer-sale --expires-in 30d; done
headcount set tick.schedule '@every 1s'
until then=$(headcount history sports | grep -om1 '^2[^ ]*'); do sleep 0.1; done
headcount empty summer-sale
for id in bob cy; do headcount put $id sports --expires-in 30d; done
headcount put ann news --expires-in 30d
until headcount history news | grep -q ' 1$'; do sleep 0.1; done
`, o.Dir)}
	file := example{code: "tail -1 week.csv\n", output: `"summer-sale",0,-2,0,change since …` + "\n"}
	for _, step := range append(append([]example{week}, sectionOf(t, "docs/RECIPES.md", "A weekly report")...), file) {
		output, err := terminal.run(strings.ReplaceAll(step.code, "--since 7d", `--since "$then"`))
		if err != nil || !matches(step.output, output) {
			t.Fatalf("%s\nprinted (error: %v):\n%s\nwant:\n%s", step.code, err, output, step.output)
		}
	}
}
