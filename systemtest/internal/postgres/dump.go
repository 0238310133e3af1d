//go:build linux

package postgres

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"headcount/pg/pglocal"
)

// Script returns what pg_dump --clean makes of a database, without the commands of psql that would keep it in one piece.
func Script(t testing.TB, databaseURL string) string {
	t.Helper()
	return regexp.MustCompile(`(?m)^\\(un)?restrict .*$`).ReplaceAllString(client(t, "", "pg_dump", "--clean", "--if-exists", databaseURL), "")
}

// Load runs such a script, and fails the test at the first error.
func Load(t testing.TB, databaseURL, script string) {
	t.Helper()
	client(t, script, "psql", "--no-psqlrc", "--set", "ON_ERROR_STOP=1", databaseURL)
}

// LoadSlowly is [Load], which calls pause when nothing is left, and before and after the rows of each table.
func LoadSlowly(t testing.TB, databaseURL, script string, pause func(number int)) {
	t.Helper()
	settings, done := script[:strings.Index(script, "\nDROP ")], 0
	places := regexp.MustCompile(`(?m)^(CREATE FUNCTION public.headcount_advance\(.*, becomes bigint\)|COPY |SELECT pg_catalog.setval)`)
	for number, place := range places.FindAllStringIndex(script, -1) {
		Load(t, databaseURL, settings+script[done:place[0]])
		done = place[0]
		pause(number)
	}
	Load(t, databaseURL, settings+script[done:])
}

func client(t testing.TB, input, program string, args ...string) string {
	t.Helper()
	programs, _ := pglocal.Find()
	server, err := filepath.EvalSymlinks(filepath.Join(programs, "postgres")) // the clients beside it have its version
	if err != nil {
		t.Fatal(err)
	}
	var complaints strings.Builder
	command := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(server), program), args...)
	command.Stdin, command.Stderr = strings.NewReader(input), &complaints
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v: %s", program, err, &complaints)
	}
	return string(output)
}
