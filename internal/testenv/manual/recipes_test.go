package manual

import (
	"fmt"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
	"headcount/pg/pglocal"
)

func TestAHoldoutRecencyAndStaging(t *testing.T) {
	testenv.Slow(t)
	needPrograms(t, "bash", "jq")
	database, err := pglocal.Start(t.Context(), pglocal.Options{Dir: t.TempDir()})
	if err != nil {
		testenv.Unavailable(t, err)
	}
	t.Cleanup(database.Stop)
	_, o := startCluster(t, local.Options{Postgres: database.URL(), Settings: local.Settings{"http": {"member_lists: true"}}})
	staging := local.Options{Program: o.Program, Dir: t.TempDir(), Port: takePorts(t), Postgres: "none"}
	stagingCluster, err := local.Start(t.Context(), staging)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stagingCluster.Stop() })
	terminal := openTerminal(t, o.Port)
	follow := func(steps ...example) {
		t.Helper()
		for _, step := range steps {
			if output, err := terminal.run(step.code); err != nil || step.output != "" && !matches(step.output, output) {
				t.Fatalf("%s\nprinted (error: %v):\n%s\nwant:\n%s", step.code, err, output, step.output)
			}
		}
	}
	follow(example{code: fmt.Sprintf(`cd %q; export PATH=$PWD:$PATH; staging=http://%s
add() { { echo id; seq -f u%%g "$3" "$4"; } | headcount import --segment "$1" --expires-in "$2" -; }
add intent:auto:suv 30d 1 3000; add intent:auto:van 9d 2001 5000; add optout never 1 1000; add bought 30d 1 2000
headcount put ann sports --expires-in 24d; headcount put bob sports --expires-in 22d; headcount put u1 sports --expires-in 30d
`, o.Dir, loopback(staging.Port))})

	follow(sectionOf(t, "docs/RECIPES.md", "A holdout")...)
	follow(example{output: "4000\n0\n", code: `{ tail -n +2 spring.csv; headcount members --saved spring-control; } >both
wc -l <both; sort both | uniq -d | wc -l
`})
	follow(sectionOf(t, "docs/RECIPES.md", "Recency")...)
	follow(sectionOf(t, "docs/RECIPES.md", "A staging cluster")...)
	follow(example{output: "equal\n", code: `! grep '"u[0-9]' staging.ndjson &&
for q in '*' optout 'intent:auto:suv AND NOT intent:auto:van'; do
	diff <(headcount audience "$q AND SAMPLE(1%, staging)" --at 10d) <(headcount audience "$q" --at 10d --url $staging)
done 2>/dev/null && echo equal
`})
}
