package systemtest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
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

// A nightStep is where a replacement stops: at a request of the import, between two shards, or in the copy.
type nightStep struct {
	request int    // the one that the [importGate] holds
	copy    string // a condition on the cursor
}

// The newcomers are 80 users whom only the new list adds. They show how much of it PostgreSQL has.
const (
	newcomers       = `(SELECT count(*) FROM users WHERE segment = 'vip' AND id ~ '^u[56][3489].$')`
	hasNewcomers    = newcomers + ` > 0`
	hasAllNewcomers = newcomers + ` = 80`
)

var nightSteps = map[string]nightStep{
	"opened":    {request: firstHalf},
	"half-sent": {request: secondHalf},
	"sent":      {request: replacement},
	"noted":     {}, // the document and shard 0 have it, and shard 1 does not
	"draft":     {copy: `EXISTS (TABLE headcount_drafts)`},
	"begun":     {copy: `OLD.aside #> '{jobs,0,steps}' = '1'`},
	"half":      {copy: `OLD.aside #> '{jobs,0,steps}' = '1' AND ` + hasNewcomers},
	"written":   {copy: `OLD.aside #> '{jobs,0,steps}' = '1' AND NEW.index <> OLD.index AND ` + hasAllNewcomers},
	"compared":  {copy: `OLD.aside #> '{jobs,0,steps}' = '2'`},

	// The job catches up with the later writes that have overtaken it. None has if it was over within the copy's pause
	// after a small batch. It then stops at its last transaction.
	"later": {copy: `OLD.aside #> '{jobs,0,through}' > '0' OR OLD.index < 0 AND NEW.index >= 0`},
}

// night is one case of TestNight. An import replaces u100 to u499 in the segment vip with u300 to u699.
type night struct {
	*site
	nightOracle
	step    nightStep
	server  *postgres.Own  // nil: the shared one
	network *netns.Network // nil: loopback
	gate    *importGate
	client  *client.Client // through the gate, which holds only the import

	importer     *harness.Process
	importOutput string
	releaseShard func()
}

// TestNight crosses faults with the steps of a large replacement, while the list's own members are written and erased.
func TestNight(t *testing.T) {
	cases, withFailpoints := casesOf(t, "HEADCOUNT_SYSTEMTEST_NIGHT", nightFaults, nightSteps), ""
	if slices.ContainsFunc(cases, func(name string) bool { return strings.HasSuffix(name, ",noted") }) {
		withFailpoints = harness.BuildWithFailpoints(t)
	}
	t.Parallel()
	for _, name := range cases {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			faultName, stepName, _ := strings.Cut(name, ",")
			fault, n := nightFaults[faultName], &night{step: nightSteps[stepName], releaseShard: func() {}}
			if fault.wired && !n.wire(t) {
				return
			}
			n.start(t, fault, withFailpoints)
			var lists *workload.ListWatch
			if !fault.loses {
				lists = workload.WatchLists(t, n.Nodes)
				lists.KeepExcluding(nil)
			}
			fault.run(n)
			n.complete()
			if lists != nil {
				lists.Finish()
				n.WantNothingRaisedByLists()
			}
			n.awaitNoDraft()
			n.run("verify", "--dsn", n.database).Want(t, 0, " 0 different, 0 not decided")
			if !fault.noWindow && n.shows(finding.PostgresDiffers) { // in a gap it is true
				t.Error("postgres-differs shows")
			}
			n.AwaitNoFinding(finding.PostgresDiffers)
			n.AwaitNoFinding(finding.SegmentIncomplete)
		})
	}
}

// wire makes a network. It returns false if the case has run in another process: see [harness.InNamespaces].
func (n *night) wire(t *testing.T) bool {
	inside, err := harness.InNamespaces(t)
	if inside {
		n.network, err = netns.New(t)
	}
	if err != nil {
		testenv.Unavailable(t, err)
	}
	return inside
}

// start returns when the cluster and PostgreSQL have the old list.
func (n *night) start(t *testing.T, fault nightFault, withFailpoints string) {
	n.site = &site{t: t}
	if fault.ownServer {
		n.server = postgres.StartOwn(t)
		n.database = n.server.Database
	} else {
		n.database = postgres.NewDatabase(t)
	}
	settings := harness.Settings{PostgresURL: n.database, Postgres: map[string]string{"flush_rows_max": "20", "check_every": "1s"}, More: follow.Allowed}
	if fault.noWindow {
		settings.Postgres["window_bytes_max"] = "0"
	}
	if fault.wired {
		settings.PostgresURL = (&chaos{network: n.network}).reachFromHosts(t, n.database)
	} else {
		n.crm = follow.StartCRM(t)
		n.crm.Lists, settings.More = true, settings.More+n.crm.Section
	}
	n.Cluster = harness.NewCluster(t, 0, settings)
	for range max(fault.nodes, 1) {
		n.addNode()
	}
	if n.step == nightSteps["noted"] {
		n.useFailpoints(withFailpoints)
	}
	n.StartAll()
	n.WaitReady(n.Nodes...)
	follow.Watch(t, n.Nodes[0], "vip")
	n.gate = startImportGate(t, n.Nodes[0])
	n.client = patientClient(t, n.gate.url)
	n.replaceWith("vip", oldList)
	n.replaceWith(witnesses, meddledUsers())
	n.awaitCopied()
	n.awaitClaim()
}

func (n *night) addNode() {
	if n.network == nil {
		n.AddNode()
		return
	}
	host, err := n.network.AddHost()
	if err != nil {
		n.t.Fatal(err)
	}
	n.AddNodeAt(host.Address, 8000).Host = host
}

func (n *night) importOf(segment string, ids []string) []string {
	file := harness.WriteInput(n.t, "list.csv", "id\n"+strings.Join(ids, "\n")+"\n")
	return []string{"import", "--replace", "--segment", segment, "--expires-in", "never", "--full-speed", file}
}

func (n *night) replaceWith(segment string, ids []string) {
	n.t.Helper()
	// A segment that is half replaced has members of both lists, and so may shrink much.
	n.run(append(n.importOf(segment, ids), "--max-shrink", "100%")...).Want(n.t, 0, "replaced")
}

// reach starts the import, and returns when the replacement has stopped at its step.
func (n *night) reach() {
	n.importOutput = filepath.Join(n.Dir, "import.out")
	n.importer = harness.StartProcess(n.t, "import", n.importOutput, n.importOutput, append(n.importOf("vip", newList), "--url", n.gate.url)...)
	n.t.Cleanup(n.importer.Kill)
	n.gate.advanceTo(cmp.Or(n.step.request, secondHalf))
	n.meddle()
	n.awaitAllCopied()
	switch {
	case n.step.copy != "":
		n.stall("true")
		n.awaitImport()
		n.meddle()
		n.stall(n.step.copy)
		n.awaitTrue(`last_value > 0 FROM stalls`)
	case n.step.request == 0:
		n.holdShard()
		n.gate.open()
		n.awaitTrue(hasNewcomers)
	}
}

func (n *night) awaitTrue(query string) {
	n.t.Helper()
	harness.Eventually(n.t, time.Minute, query, func() error { return postgres.TryExecute(n.database, `SELECT 1 / (SELECT `+query+`)::integer`) })
}

// release lets the shards and the copy go on, but not the import.
func (n *night) release() {
	n.releaseShard()
	harness.Eventually(n.t, time.Minute, "the end of the stall", func() error { return postgres.TryExecute(n.database, `DROP FUNCTION IF EXISTS stall CASCADE`) })
}

// complete writes once more, lets everything go on, and judges the result.
func (n *night) complete() {
	n.t.Helper()
	n.meddle()
	n.release()
	n.awaitImport()
	n.judge()
}

func (s *site) shows(code finding.Code) bool {
	found, err := harness.FindingsOf(s.FirstRunning())
	if err != nil {
		s.t.Fatal(err)
	}
	return finding.Has(found, code)
}

// awaitList waits until the segment can be listed and the webhook has these members. A list with other members fails the test.
func (s *site) awaitList(members follow.Set) {
	s.t.Helper()
	harness.Eventually(s.t, 2*time.Minute, "the list", func() error {
		listed, err := follow.List(s.t.Context(), s.FirstRunning(), "vip", 10_000)
		if err != nil {
			return err
		} else if err := workload.SameMap(listed, members); err != nil {
			s.t.Fatal(err)
		}
		return s.crm.Compare(members)
	})
}
