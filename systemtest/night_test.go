package systemtest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// listOf returns a file with the users u<from> to u<to>, and these.
func listOf(t *testing.T, from, to int) (path string, members follow.Set) {
	text, members := []byte("id\n"), follow.Set{}
	for i := from; i <= to; i++ {
		text, members[fmt.Sprint("u", i)] = fmt.Appendf(text, "u%d\n", i), 1
	}
	return harness.WriteInput(t, "list.csv", string(text)), members
}

// stall refuses the transactions that meet a condition, as a full disk would, and counts them.
func (s *site) stall(condition string) {
	postgres.Execute(s.t, s.database, `
CREATE SEQUENCE IF NOT EXISTS stalls MINVALUE 0;
CREATE OR REPLACE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF (`+condition+`) AND NEW.updated_at <> OLD.updated_at THEN
        PERFORM nextval('stalls');
        RAISE SQLSTATE '53100';
    END IF;
    RETURN NEW;
END $$;
DROP TRIGGER IF EXISTS stall ON headcount_cursor;
CREATE TRIGGER stall BEFORE UPDATE ON headcount_cursor FOR EACH ROW EXECUTE FUNCTION stall();
SELECT setval('stalls', 0)`)
}

// nightSteps are conditions on the cursor at which a replacement stops.
var nightSteps = map[string]string{
	"draft":    `EXISTS (TABLE headcount_drafts)`,
	"begun":    `OLD.aside #> '{jobs,0,steps}' = '1'`,
	"half":     `OLD.aside #> '{jobs,0,steps}' = '1' AND (SELECT count(*) FROM users WHERE segment = 'vip' AND id > 'u499' AND length(id) = 4) > 0`,
	"compared": `OLD.aside #> '{jobs,0,steps}' = '2'`,
	"later":    `OLD.aside #> '{jobs,0,through}' > '0'`,
}

// nightFaults strike while it is stopped, and perhaps again when it is complete.
var nightFaults = map[string]func(*site, *postgres.Own) (afterwards func()){
	"kill": func(s *site, _ *postgres.Own) func() {
		leader := s.LeaderOf(0)
		s.Kill(leader)
		return func() { s.Start(leader); s.WaitReady(leader) }
	},
	"restart": func(_ *site, server *postgres.Own) func() {
		server.Kill()
		server.Start()
		return func() {}
	},
	"failover": func(s *site, server *postgres.Own) func() {
		failOver := server.Standby(0)
		return func() { failOver(); s.stall("false") }
	},
	"split": func(s *site, _ *postgres.Own) func() {
		s.run("split").Want(s.t, 0, "3 shards")
		return func() {}
	},
}

// TestNight crosses faults with the steps of a large replacement, while the list's own members are written and erased.
func TestNight(t *testing.T) {
	t.Parallel()
	for _, name := range casesOf(t, "HEADCOUNT_SYSTEMTEST_NIGHT", nightFaults, nightSteps) {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			fault, step, _ := strings.Cut(name, ",")
			server := postgres.StartOwn(t)
			s := startSiteOf(t, 3, harness.Settings{PostgresURL: server.Database, Postgres: map[string]string{"flush_rows_max": "20", "check_every": "1s"}})
			s.crm.Lists = true
			replace := func(from, to int, flag string) follow.Set {
				file, members := listOf(t, from, to)
				s.run("import", "--replace", "--segment", "vip", "--expires-in", "never", flag, file).Want(t, 0, "replaced")
				return members
			}
			lists := workload.WatchLists(t, s.Nodes)
			lists.KeepExcluding(nil)
			replace(100, 499, "--wait-for-copy")
			s.awaitClaim()
			s.stall("true")
			members := replace(300, 699, "--full-speed")
			meddle := func(first int) {
				for i := first; i < 700; i += 50 { // with those who leave, stay and come
					s.await(http.MethodDelete, fmt.Sprint("/users/u", i), "", http.StatusOK, "")
					s.await(http.MethodDelete, fmt.Sprintf("/users/u%d/segments/vip", i+1), "", http.StatusOK, "")
					s.put("vip", "30d", fmt.Sprint("u", i+2), fmt.Sprint("u", i+3))
					s.await(http.MethodDelete, fmt.Sprint("/users/u", i+3), "", http.StatusOK, "")
					for _, gone := range []int{i, i + 1, i + 3} {
						delete(members, fmt.Sprint("u", gone))
					}
					members[fmt.Sprint("u", i+2)] = 1
				}
			}
			meddle(100)
			s.stall(nightSteps[step])
			harness.Eventually(t, time.Minute, "the step", func() error {
				return postgres.TryExecute(s.database, `SELECT 1 / last_value FROM stalls`)
			})
			afterwards := nightFaults[fault](s, server)
			meddle(102)
			s.stall("false")
			s.awaitList(members)
			afterwards()
			s.awaitList(members)
			lists.Finish()
			s.WantNothingRaisedByLists()
			s.run("verify", "--dsn", s.database).Want(t, 0, " 0 different, 0 not decided")
			if found, err := harness.FindingsOf(s.Nodes[0]); err != nil || finding.Has(found, finding.PostgresDiffers) {
				t.Errorf("findings %v, %v", found, err)
			}
			harness.Eventually(t, time.Minute, "the end of the draft", func() error {
				return postgres.TryExecute(s.database, `SELECT 1 / (count(*) = 0)::integer FROM headcount_drafts`)
			})
		})
	}
}

// awaitList waits until the segment can be listed and the webhook has these members. A list with other members fails the test.
func (s *site) awaitList(members follow.Set) {
	s.t.Helper()
	harness.Eventually(s.t, 2*time.Minute, "the list", func() error {
		listed, err := follow.List(s.t.Context(), s.Running()[0], "vip", 10_000)
		if err != nil {
			return err
		} else if err := workload.SameMap(listed, members); err != nil {
			s.t.Fatal(err)
		}
		return s.crm.Compare(members)
	})
}
