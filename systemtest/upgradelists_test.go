package systemtest

import (
	"fmt"
	"maps"
	"net/http"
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
	old := lastRelease.program(t)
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
			s.run(importing(t, "ann,a bob,b", "--replace")...).Want(t, 0, "replaced")
			for _, command := range [][]string{{"saved", "put", "new"}, {"audience"}, {"members"}} {
				s.run(append(command, "vip AND NOT opt*")...).Want(t, 1, "categories and samples need release 0.8.0 on all nodes")
				s.run(append(command, "vip AND SAMPLE(1%, x)")...).Want(t, 1, "upgrade or start n2, n3, n4")
			}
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
	harness.WaitSaying(t, "saved", "saved", "put", "new", "vip AND NOT opt* AND SAMPLE(100%, x)", "--url", s.Nodes[0].Base)
	for _, n := range s.Nodes {
		harness.WaitSaying(t, "5492", "audience", "--saved", "new", "--url", n.Base)
	}
	harness.CommandOf(t, old, importing(t, "cy,b", "--replace", "--url", s.Nodes[0].Base)...).Want(t, 0, "replaced")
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
