package systemtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// The step is so long that hardly ever one ends during a test.
const longStep = "write: {expiry_step: 1800d, default_lifetime: 1800d, lifetime_max: 3653d}\n"

// steppedRows is how many memberships [stepped.write] writes.
const steppedRows = 20

// stepped writes the same memberships with lifetimes again and again, and watches what PostgreSQL is sent.
type stepped struct {
	*harness.Cluster
	t        *testing.T
	database string
}

// write uses the fast path and a bulk request with lists, and returns how many memberships had a status.
func (s stepped) write(n *harness.Node, status string) (count int) {
	s.t.Helper()
	post := func(body string) (answer string) {
		harness.Eventually(s.t, 20*time.Second, "a write", func() error {
			got, err := harness.Send(s.t.Context(), harness.Request{Method: "POST", URL: n.Base + "/users", Body: []byte(body)})
			if answer = string(got.Body); err == nil && got.Status > 201 {
				err = fmt.Errorf("%v", got)
			}
			return err
		})
		return answer
	}
	var lists []string
	for i := range steppedRows / 4 {
		count += strings.Count(post(fmt.Sprintf(`{"ID":"u%d","segment":"a"}`, i)), status)
		count += strings.Count(post(fmt.Sprintf(`{"ID":"u%d","segment":"b","expiresIn":"1801d"}`, i)), status)
		lists = append(lists, fmt.Sprintf(`{"ID":"u%d","segments":["c","d"]}`, i))
	}
	_, tally, _ := strings.Cut(post("["+strings.Join(lists, ",")+"]"), `"`+status+`":`)
	var listed int
	if _, err := fmt.Sscanf(tally, "%d", &listed); err != nil {
		s.t.Fatalf("reading %q: %v", tally, err)
	}
	return count + listed
}

func (s stepped) wantWrite(n *harness.Node, status string) {
	s.t.Helper()
	if got := s.write(n, status); got != steppedRows {
		s.t.Fatalf("%d memberships are %s on %s, want %d", got, status, n.ID, steppedRows)
	}
}

// number runs a query once PostgreSQL has the whole outbox and the replicas are equal.
func (s stepped) number(query string) (n int64) {
	s.t.Helper()
	workload.VerifySettled(s.t, s.Running(), true)
	connection, err := pgx.Connect(s.t.Context(), s.database)
	if err != nil {
		s.t.Fatal(err)
	}
	defer connection.Close(s.t.Context())
	if err := connection.QueryRow(s.t.Context(), query).Scan(&n); err != nil {
		s.t.Fatal(err)
	}
	return n
}

// watch counts from now on the rows that PostgreSQL is sent, also those that change nothing.
func (s stepped) watch() {
	workload.VerifySettled(s.t, s.Running(), true)
	postgres.Execute(s.t, s.database, `CREATE TABLE sent (id text);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO sent VALUES (NEW.id); RETURN NEW; END';
		CREATE TRIGGER note BEFORE INSERT ON users FOR EACH ROW EXECUTE FUNCTION note()`)
}

// sentBy returns how many rows PostgreSQL is sent for what f writes.
func (s stepped) sentBy(f func()) int64 {
	s.t.Helper()
	before := s.number(`SELECT count(*) FROM sent`)
	f()
	return s.number(`SELECT count(*) FROM sent`) - before
}

// awaitFreeRepeats waits until the nodes have heard that they may drop repeats.
func (s stepped) awaitFreeRepeats() {
	s.t.Helper()
	harness.Eventually(s.t, 30*time.Second, "repeats that send no row", func() error {
		sent := s.sentBy(func() {
			for _, n := range s.Running() {
				s.write(n, "unchanged")
			}
		})
		if sent > 0 {
			return fmt.Errorf("%d rows were sent", sent)
		}
		return nil
	})
}

// awaitAllRows repeats the writes until PostgreSQL has a row for each.
func (s stepped) awaitAllRows(n *harness.Node) {
	s.t.Helper()
	harness.Eventually(s.t, 30*time.Second, "a row for each membership", func() error {
		s.write(n, "unchanged")
		if rows := s.number(`SELECT count(*) FROM users`); rows != steppedRows {
			return fmt.Errorf("%d rows", rows)
		}
		return nil
	})
}

func TestRepeatsWithinAStepCostPostgresNothing(t *testing.T) {
	harness.ParallelLight(t)
	s := stepped{harness.StartCluster(t, harness.Settings{More: longStep}), t, postgres.NewDatabase(t)}
	n := s.Nodes[0]
	s.wantWrite(n, "created")
	s.wantWrite(n, "unchanged")
	harness.Command(t, "migrate", "up", "--dsn", s.database).Want(t, 0, "")
	s.watch()

	// What was written without a URL is copied when it is written again, although its step has not ended.
	s.Kill(s.Nodes...)
	s.Settings.PostgresURL, s.Settings.Postgres = s.database, map[string]string{"window_bytes_max": "0"}
	s.StartAll()
	s.WaitReady(s.Nodes...)
	s.awaitAllRows(n)
	s.AwaitFinding(finding.PostgresGap, "") // of the late start; repeats are sent while it shows
	harness.Command(t, "verify", "--dsn", s.database, "--url", n.Base, "--close-gaps").Want(t, 0, "closed")
	s.AwaitNoFinding(finding.PostgresGap)
	s.awaitFreeRepeats()
	harness.Command(t, "verify", "--dsn", s.database, "--url", n.Base).Want(t, 0, "4 equal")

	// Users have steps of their own, and an explicit expiry in the bucket of a rounded one is kept to the second.
	if ends := s.number(`SELECT count(DISTINCT expired_segment) FROM users WHERE segment = 'a'`); ends < steppedRows/4 {
		t.Errorf("%d users end at %d instants", steppedRows/4, ends)
	}
	const expiry = `SELECT date_part('epoch', expired_segment)::bigint FROM users WHERE id = 'u0' AND segment = 'a'`
	exact := s.number(expiry) + 7
	if err := harness.WantReply("POST", n.Base+"/users", fmt.Sprintf(`{"ID":"u0","segment":"a","expiredSegment":%d}`, exact), 200, "unchanged"); err != nil {
		t.Fatal(err)
	}
	if got := s.number(expiry); got != exact {
		t.Errorf("the row ends at %d, want %d", got, exact)
	}

	// Repeats fill a gap.
	postgres.Execute(t, s.database, `TRUNCATE users; UPDATE headcount_cursor SET index = 0`)
	s.AwaitFinding(finding.PostgresGap, "")
	s.awaitAllRows(n)
	harness.Command(t, "verify", "--dsn", s.database, "--url", n.Base, "--close-gaps").Want(t, 0, "closed")
	s.awaitFreeRepeats()
}
