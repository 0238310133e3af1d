package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

var oldList, newList, nightUsers = numberedUsers(100, 500), numberedUsers(300, 700), numberedUsers(100, 700)

// witnesses is a segment of the users who may be erased. Its rows show which erasures PostgreSQL has.
const witnesses = "witnesses"

// nightOracle says what the segment may be: one of some whole lists, followed by the later writes.
type nightOracle struct {
	lists  [][]string // nil until the import has ended
	writes []laterWrite
	copied int // so many of them are known to have reached PostgreSQL
	rounds int

	importMayFail   bool
	importMustFail  string // with these words
	importEnded     bool
	mayBeIncomplete bool // neither list exists, or the cluster cannot know that one does
}

type laterWrite struct {
	id, kind  string
	mayBeLost bool
}

// A round of later writes goes to six users in every fifty, and so to some who leave, stay and come. Its last user is the first
// of the next round. Nobody is erased twice.
var meddling = [...][]string{{"erase"}, {"remove"}, {"add"}, {"add", "erase"}, {"erase", "add"}, {"add"}}

const meddlingRoundsMax = 5

func meddledUsers() (ids []string) {
	for i := 100; i < 700; i += 50 {
		ids = append(ids, numberedUsers(i, i+1+meddlingRoundsMax*(len(meddling)-1))...)
	}
	return ids
}

func (n *night) meddle() { n.meddleWithout("") }

func (n *night) meddleWithout(leftOut string) {
	if n.rounds == meddlingRoundsMax {
		n.t.Fatal("too many rounds of later writes")
	}
	n.releaseShard()
	for i, kinds := range meddling {
		for _, kind := range kinds {
			if kind != leftOut {
				n.writeEveryFiftieth(100+n.rounds*(len(meddling)-1)+i, kind)
			}
		}
	}
	n.rounds++
}

func (n *night) writeEveryFiftieth(first int, kind string) {
	var writing errgroup.Group
	for i := first; i < 700; i += 50 {
		id := fmt.Sprint("u", i)
		n.writes = append(n.writes, laterWrite{id: id, kind: kind})
		writing.Go(func() (err error) {
			if kind == "erase" {
				_, err = n.client.Erase(n.t.Context(), id)
			} else {
				_, err = n.client.Write(n.t.Context(), client.Change{Membership: client.Membership{ID: id, Segment: "vip"}, Remove: kind == "remove"})
			}
			return err
		})
	}
	if err := writing.Wait(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *night) awaitAllCopied() {
	n.t.Helper()
	n.awaitCopied()
	if n.Settings.Postgres["window_bytes_max"] == "0" { // so that they cannot be copied again
		n.awaitEmptyOutboxes()
	}
	n.copied = len(n.writes)
}

// endsUpload says that the import fails, unless it has asked for the replacement already.
func (n *night) endsUpload(words string) {
	if n.step.request > 0 {
		n.importMustFail = words
	}
	n.importMayFail = true
}

// awaitImport lets the import end. Its exit status says which list counts.
func (n *night) awaitImport() {
	n.t.Helper()
	if n.importEnded {
		return
	}
	n.gate.open()
	select {
	case <-n.importer.Done:
	case <-time.After(harness.Deadline(90 * time.Second)):
	}
	said, _ := os.ReadFile(n.importOutput)
	if n.importer.Running() {
		n.t.Fatalf("the import does not end:\n%s", said)
	}
	n.importEnded = true
	switch failed := n.importer.Err != nil; {
	case !failed && n.importMustFail == "":
		n.lists = [][]string{newList}
	case !failed, !n.importMayFail, !strings.Contains(string(said), n.importMustFail):
		n.t.Fatalf("the import has ended with %v; may fail: %v, must fail with %q:\n%s", n.importer.Err, n.importMayFail, n.importMustFail, said)
	case n.step.request > 0:
		n.lists = [][]string{oldList}
	default:
		n.lists = [][]string{oldList, newList}
	}
}

// loseWrites allows the writes from some number on to be lost, except for the erasures that PostgreSQL has.
func (n *night) loseWrites(from int) {
	left := n.rowsOf(witnesses)
	for i := from; i < len(n.writes); i++ {
		w := &n.writes[i]
		w.mayBeLost = w.kind != "erase" || left[w.id] != 0
	}
}

// loseReplacement says that nothing is left of it but what PostgreSQL has now.
func (n *night) loseReplacement() {
	rows := n.rowsOf("vip")
	isOld, isNew := n.differs(rows, oldList) == nil, n.differs(rows, newList) == nil
	if !isNew {
		n.lists = [][]string{oldList, newList}
	}
	// A shard's last row and its receipt are two transactions. Between them, nothing proves that the list is whole.
	unfinished := postgres.Number(n.t, n.database, `SELECT count(*) FROM headcount_cursor WHERE aside #> '{jobs,0,steps}' = '1'`)
	n.mayBeIncomplete = !isOld && (!isNew || unfinished > 0)
	n.t.Logf("PostgreSQL is left with %d rows; the old list: %v, the new one: %v, unfinished shards: %d", len(rows), isOld, isNew, unfinished)
}

// differs says why some members are not a list with the later writes.
func (o *nightOracle) differs(members map[string]int64, list []string) error {
	var wrong []string
	for _, id := range nightUsers {
		is := members[id] != 0
		right, story := is == slices.Contains(list, id), ""
		for _, w := range o.writes {
			if w.id == id {
				right, story = is == (w.kind == "add") || right && w.mayBeLost, story+" "+w.kind
			}
		}
		if !right {
			wrong = append(wrong, fmt.Sprintf("%s%s: member=%v", id, story, is))
		}
	}
	if wrong != nil {
		return fmt.Errorf("against the list from %v on, %d users are wrong: %q", list[:min(len(list), 1)], len(wrong), wrong[:min(len(wrong), 12)])
	}
	return nil
}

// wantAllowed also decides between the lists: all that is looked at later must have the same.
func (n *night) wantAllowed(where string, members map[string]int64) {
	n.t.Helper()
	var errs error
	for _, list := range n.lists {
		err := n.differs(members, list)
		if err == nil {
			n.lists = [][]string{list}
			return
		}
		errs = errors.Join(errs, err)
	}
	n.t.Fatalf("%s has %d members:\n%v", where, len(members), errs)
}

// judge fails at the first list that is served and wrong, and then compares memory, the table and the webhook.
func (n *night) judge() {
	n.t.Helper()
	var listed follow.Set
	harness.Eventually(n.t, time.Minute, "the list", func() (err error) {
		listed, err = follow.List(n.t.Context(), n.FirstRunning(), "vip", 10_000)
		if err != nil && strings.Contains(err.Error(), "a recovery may have left") { // the finding is up to a second behind
			n.repairIncomplete()
		}
		return err
	})
	n.wantAllowed("the list", listed)
	n.wantAllowed("memory", n.vipInMemory(n.client, nightUsers))
	n.awaitAllCopied()
	n.wantAllowed("PostgreSQL", n.rowsOf("vip"))
	if err := n.checkErased(); err != nil {
		n.t.Fatal(err)
	}
	if n.crm != nil {
		harness.Eventually(n.t, time.Minute, "the webhook", func() error { return n.crm.Compare(listed) })
	}
}

// checkErased wants no row in any segment of the users who were erased, and not added again.
func (n *night) checkErased() error {
	erased := map[string]bool{}
	for _, w := range n.writes {
		erased[w.id] = w.kind == "erase" && !w.mayBeLost
	}
	table, err := workload.ReadTable(n.t.Context(), n.database)
	for row := range table {
		if erased[row.ID] {
			return fmt.Errorf("PostgreSQL has %+v, who was erased", row)
		}
	}
	return err
}

// repairIncomplete wants the finding to be true and to refuse the segment's lists, and a new import to end it.
func (n *night) repairIncomplete() {
	found := n.AwaitFinding(finding.SegmentIncomplete, "")
	if !n.mayBeIncomplete || !strings.Contains(found.Message, `"vip"`) {
		n.t.Fatalf("a whole list was left: %v, and the finding is: %s", !n.mayBeIncomplete, found.Message)
	}
	n.await(http.MethodGet, "/segments/"+witnesses+"/users?allow_incomplete=true", "", http.StatusOK, "")
	for _, expression := range []string{"vip", witnesses + " AND NOT vip"} {
		if list, err := harness.GetPage(n.t.Context(), n.FirstRunning(), expression, "&allow_incomplete=true"); err == nil {
			n.t.Fatalf("%s is listed with %d users", expression, len(list.IDs))
		}
	}
	harness.Eventually(n.t, time.Minute, "the erasures", n.checkErased)
	n.t.Log("a finding names the segment")
	n.replaceWith("vip", newList)
	n.beginAnew(newList)
	n.AwaitNoFinding(finding.SegmentIncomplete)
}

// beginAnew says that the segment has become a list, whatever was written before.
func (o *nightOracle) beginAnew(list []string) {
	o.lists, o.writes, o.copied, o.mayBeIncomplete = [][]string{list}, nil, 0, false
}

// writeAgain repeats all that a gap may have lost.
func (n *night) writeAgain() {
	members := n.vipInMemory(n.client, nightUsers)
	n.wantAllowed("memory", members)
	for _, w := range n.writes {
		if w.kind == "erase" {
			n.await(http.MethodDelete, "/users/"+w.id, "", http.StatusOK, "")
		}
	}
	n.replaceWith("vip", slices.Sorted(maps.Keys(members)))
}
