package main

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/versus"
	"headcount/internal/testenv"
)

// The run checks itself that both sides end with the same members, and give the same counts.
func TestVersus(t *testing.T) {
	testenv.Long(t, "it runs a whole benchmark")
	if missing := cmp.Or(peers.PostgresMissing(), peers.RedisMissing(), versus.BrowserMissing()); missing != "" {
		testenv.Unavailable(t, errors.New("it needs "+missing))
	}
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil { // for PostgreSQL's account
		t.Fatal(err)
	}
	var found versus.Report
	exit, printed := bench(t, &found, "versus", "--members", "10000", "--runs", "1", "--duration", "200ms", "--data", dir)
	if exit != exitGood || len(found.Tables) != 2 || len(found.Tables[0].Rows) != 23 || len(found.Tables[1].Rows) != 5 {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for _, table := range found.Tables {
		for _, row := range table.Rows {
			if !(row.Ratio() > 0) {
				t.Errorf("%s has no ratio:\n%s", row.Name, printed)
			}
		}
	}
}
