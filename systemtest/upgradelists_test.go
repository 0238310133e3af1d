package systemtest

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// Every node lists the right members at each step of an upgrade. Each lacks one of the shards, so the first
// upgraded node has only older ones to ask about that shard, and the last old node only newer ones.
func TestUpgradeServesMemberLists(t *testing.T) {
	old := harness.ReleasedProgram(t, fifthRelease)
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.NewCluster(t, 4, harness.Settings{Shards: 4, PostgresURL: s.database, More: follow.Allowed})
	for _, n := range s.Nodes {
		n.Program = old
	}
	s.StartAll()
	harness.WaitPlaced(t, s.Nodes, 4)
	add := func(title string, from, to int) follow.Set {
		file, members := listOf(t, from, to)
		s.run("import", "--segment", title, "--expires-in", "never", "--full-speed", file).Want(t, 0, "")
		return members
	}
	members, optedOut := add("vip", 0, 5999), add("optout", 5500, 6499)
	for i, upgraded := range s.Nodes {
		if err := upgraded.Stop(); err != nil {
			t.Fatal(err)
		}
		upgraded.Program = harness.Program
		s.Start(upgraded)
		s.WaitReady(upgraded)

		if i == 0 {
			s.run(importing(t, "ann,a bob,b", "--replace")...).Want(t, 0, "warning: this command may undo erasures")
		}

		erased, optsOut := fmt.Sprint("u", 2*i), fmt.Sprint("u", 2*i+1)
		s.await(http.MethodDelete, "/users/"+erased, "", http.StatusOK, "")
		delete(members, erased)
		s.put("optout", "never", optsOut)
		optedOut[optsOut] = 1
		reachable := maps.Clone(members)
		maps.DeleteFunc(reachable, func(id string, _ int64) bool { return optedOut[id] == 1 })
		for _, n := range s.Nodes {
			wantPages(t, n, "vip", members)
			wantDownload(t, n, "vip AND NOT optout", reachable)
		}
	}
	harness.RunReleased(t, old, importing(t, "cy,b", "--replace", "--url", s.Nodes[0].Base)...)
	wantPages(t, s.Nodes[0], "a", follow.Set{"ann": 1})
	wantPages(t, s.Nodes[0], "b", follow.Set{"cy": 1})
	if found, err := harness.FindingsOf(s.Nodes[0]); err != nil || finding.Has(found, finding.PostgresDiffers) {
		t.Errorf("findings %v, %v", found, err)
	}
}

// wantPages waits until a node lists a segment, once the copy has all earlier writes. That list must be right.
func wantPages(t *testing.T, n *harness.Node, title string, want follow.Set) {
	t.Helper()
	var listed follow.Set
	harness.Eventually(t, 2*time.Minute, "pages from "+n.ID, func() (err error) {
		listed, err = follow.List(t.Context(), n, title, 2500)
		return err
	})
	if err := workload.SameMap(listed, want); err != nil {
		t.Fatalf("the pages of %s from %s: %v", title, n.ID, err)
	}
}

// wantDownload waits until a node completes a download with the default consistency, which must be right.
func wantDownload(t *testing.T, n *harness.Node, q string, want follow.Set) {
	t.Helper()
	node, err := client.New(client.Options{}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	listed := follow.Set{}
	harness.Eventually(t, time.Minute, "a download from "+n.ID, func() error {
		clear(listed)
		for id, err := range node.AllMembers(t.Context(), q) {
			if err != nil {
				return err
			}
			listed[id]++
		}
		return nil
	})
	if err := workload.SameMap(listed, want); err != nil {
		t.Fatalf("the download of %s from %s: %v", q, n.ID, err)
	}
}

const replacedTitle = workload.Unmodelled + "replaced"

// stalledReplacement is a large replacement that is complete in memory, while PostgreSQL has a mix of both lists.
type stalledReplacement struct {
	site    *site
	members follow.Set
}

// stallReplacement has a released program replace a list in a cluster of three shards. The copy of shard 0 stops
// after it has written the difference, and that of the others before.
func stallReplacement(s *site, program string) *stalledReplacement {
	s.t.Helper()
	const size = 24_000 // a quarter of it is more than a flush replaces
	replace := func(from int, flags ...string) follow.Set {
		ids, members := []string{"id"}, follow.Set{}
		for i := from; i < from+size; i++ {
			id := fmt.Sprint(workload.Unmodelled, i)
			ids, members[id] = append(ids, id), 1
		}
		file := harness.WriteInput(s.t, "list.csv", strings.Join(ids, "\n")+"\n")
		args := []string{"import", "--url", s.Nodes[0].Base, "--replace", "--segment", replacedTitle, "--expires-in", "never", "--full-speed", file}
		harness.RunReleased(s.t, program, append(args, flags...)...)
		return members
	}
	replace(0, "--wait-for-copy")
	const atStep = `aside #>> '{jobs,0,steps}' = CASE shard WHEN 0 THEN '2' ELSE '1' END`
	s.stall(`SELECT ` + atStep + ` FROM (SELECT OLD.*) AS cursor`)
	members := replace(size / 2)
	harness.Eventually(s.t, time.Minute, "all shards at their step", func() error {
		return postgres.TryExecute(s.database, `SELECT 1 / (count(*) = 3)::integer FROM headcount_cursor WHERE `+atStep)
	})
	return &stalledReplacement{s, members}
}

// finish lets the copy go on, and wants exactly the new members in a node's list, in its count and in the table.
func (r *stalledReplacement) finish(n *harness.Node) {
	t := r.site.t
	t.Helper()
	r.site.stall("false")
	wantPages(t, n, replacedTitle, r.members)
	harness.Eventually(t, time.Minute, "the count, the rows and the end of the draft", func() error {
		const sql = `SELECT 1 / (count(*) = %d AND NOT EXISTS (TABLE headcount_drafts))::integer FROM users WHERE segment = '%s'`
		if err := postgres.TryExecute(r.site.database, fmt.Sprintf(sql, len(r.members), replacedTitle)); err != nil {
			return err
		}
		return r.members.Compare(t.Context(), n, replacedTitle)
	})
}
