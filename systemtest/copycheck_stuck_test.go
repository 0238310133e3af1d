package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/compare"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// The erased user's only row has expired, so no comparison finds it.
func TestACheckDoesNotPassAStuckOrRefusedErasure(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Postgres: checkingAlways})
	s.put("vip", "30d", "bob")
	s.awaitClaim()
	postgres.Execute(t, s.database, `INSERT INTO users VALUES ('ann', 'news', now());
		CREATE TABLE sent (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users);
		INSERT INTO sent VALUES ('ann', 'news')`)
	s.stall("true")
	var erased client.UnixSeconds
	harness.WaitLogged(t, s.Nodes, "waits for the writes that are on their way", func() {
		s.run("rm", "ann", "--suppress", "none").Want(t, 0, "")
		erased = client.At(time.Now())
	})
	wantNotEqual := func(state string) {
		var status client.ClusterStatus
		if err := json.Unmarshal([]byte(s.run("status", "--json").Stdout), &status); err != nil {
			t.Fatal(err)
		}
		if status.Copy.EqualAt > erased {
			t.Fatalf("the copy was found equal at %d, although the erasure of %d is %s", status.Copy.EqualAt, erased, state)
		}
	}
	wantNotEqual("stuck")
	s.stall("false")
	for range 3 { // the first may be from before the erasure, and the third shows that the second is stored
		harness.WaitLogged(t, s.Nodes, "differing=0", func() {})
	}
	wantNotEqual("refused")
}

// The check cannot judge vip while its replacement is stuck. It must report news all the same, and keep its verdict on vip.
func TestACheckReportsDifferencesDuringAStuckReplacement(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Shards: 1, Postgres: map[string]string{"flush_rows_max": "20", "check_every": "1s"}})
	s.put("vip", "30d", "ann", "bob")
	s.put("news", "30d", "ann", "bob")
	s.put("sports", "30d", "ann", "bob")
	s.awaitCopy()
	postgres.Execute(t, s.database, `DELETE FROM users WHERE id = 'ann' AND segment IN ('sports', 'vip')`)
	awaitDiffering := func(titles ...string) {
		s.await(http.MethodGet, "/cluster", "", http.StatusOK, "differ in the segments "+strings.ReplaceAll(finding.Titles(titles).String(), `"`, `\"`))
	}
	awaitDiffering("sports", "vip")

	s.stall(`NEW.aside #> '{jobs,0,steps}' = '1'`)
	file, _ := listOf(t, 1, 200)
	s.run("import", "--replace", "--segment", "vip", "--expires-in", "never", file).Want(t, 0, "replaced")
	postgres.Execute(t, s.database, `DELETE FROM users WHERE id = 'ann' AND segment = 'news'`)
	awaitDiffering("news", "sports", "vip")

	s.stall("false")
	awaitDiffering("news", "sports")
}

func TestReadingTheCopyEndsAlthoughIDsAscend(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	postgres.Execute(t, database, `CREATE SEQUENCE ids START 1000000;
		CREATE TABLE users (id text DEFAULT nextval('ids'), segment text, expired_segment timestamptz DEFAULT now())`)
	add := func(users int) {
		postgres.Execute(t, database, fmt.Sprintf(`INSERT INTO users (segment) SELECT 'vip' FROM generate_series(1, %d)`, users))
	}
	add(compare.PageRows + 5)
	table := compare.Copy{Start: pgtest.Connect(t, database).Begin}
	for page, want := range []int{compare.PageRows, 5, 0} {
		if rows, err := table.Next(t.Context()); err != nil || len(rows) != want {
			t.Fatalf("page %d has %d rows, want %d: %v", page, len(rows), want, err)
		}
		add(compare.PageRows)
	}
}
