package systemtest

import (
	"encoding/json"
	"testing"
	"time"

	"headcount/client"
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
		s.run("rm", "ann").Want(t, 0, "")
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
