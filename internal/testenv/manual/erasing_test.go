package manual

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
	"headcount/pg/pglocal"
)

// sectionOf returns the examples under a heading of the second level.
func sectionOf(t *testing.T, page, heading string) []example {
	_, section, _ := strings.Cut(read(t, page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	steps := examplesIn(section)
	if len(steps) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return steps
}

// follower returns a function that runs examples, and wants their output.
func follower(t *testing.T, terminal *terminal) func(...example) {
	return func(steps ...example) {
		t.Helper()
		for _, step := range steps {
			if output, err := terminal.run(step.code); err != nil || !matches(step.output, output) {
				t.Fatalf("%s\nprinted (error: %v):\n%s\nwant:\n%s", step.code, err, output, step.output)
			}
		}
	}
}

func TestErasingAndBringingBackASegment(t *testing.T) {
	testenv.Slow(t)
	needPrograms(t, "bash", "curl", "psql", "pg_dump", "pg_restore", "sha256sum")
	database, err := pglocal.Start(t.Context(), pglocal.Options{Dir: t.TempDir()})
	if err != nil {
		testenv.Unavailable(t, err)
	}
	t.Cleanup(database.Stop)
	server, err := url.Parse(database.URL())
	if err != nil {
		t.Fatal(err)
	}
	server.Path, server.RawQuery = "", ""
	_, o := startCluster(t, local.Options{Postgres: database.URL(), Settings: local.Settings{"http": {"member_lists: true"}}})
	follow := follower(t, openTerminal(t, o.Port))
	follow(example{output: "…\n", code: fmt.Sprintf(`cd %q; export PATH=$PWD:$PATH HEADCOUNT_POSTGRES_URL=%q; server=%q; node=$HEADCOUNT_URL
printf '%%s\n' id,segment,expiry {ann,bob}@example.com,buyers,never dan@example.com,sports,never cy,optout,never di,optout,$(($(date +%%s) + 86400)) |
	headcount import --wait-for-copy -
headcount put ann@example.com golf --expires-at 2025-01-01T00:00:00Z
`, o.Dir, database.URL(), server)})
	follow(sectionOf(t, "docs/ERASING.md", "Opt-outs")...)
	recovery := sectionOf(t, "docs/RECOVERY.md", "One segment")
	follow(recovery[0]) // the dump has Ann

	follow(sectionOf(t, "docs/ERASING.md", "Access requests")...)
	follow(sectionOf(t, "docs/ERASING.md", "Erasing a person")...)
	// The page warns that an erased user who had opted out is no member of optout, and names the reads that still tell.
	follow(example{
		code: `headcount get ann@example.com optout; curl -s $node/users/ann@example.com` + "\n" +
			`curl -s $node/users/lookup/audiences -d '{"ID":"ann@example.com"}'` + "\n",
		output: "absent\n" + `{"ID":"ann@example.com","suppressedUntil":253402300799,"segments":[]}` + "\n" +
			`{"ID":"ann@example.com","audiences":[]}` + "\n",
	})
	follow(example{output: "1\n", code: `grep -c $(printf '%s\n' {ann,bob}@example.com | sha256sum | cut -c1-64) receipt.json` + "\n"})

	const rows = `psql -At "$HEADCOUNT_POSTGRES_URL" -c "SELECT id, segment, expired_segment FROM users WHERE id <> 'ed' ORDER BY id"`
	follow(example{output: "…\nemptied\ncreated\n", code: rows + " >before; headcount set write.protected_segments '[]'; headcount empty optout; headcount put ed optout\n"})
	follow(recovery[1:]...)
	follow(example{output: "3\n", code: rows + " | diff before -; headcount count optout\n"})
}
