package systemtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
)

// TestClusterSetBack: all nodes are restored from older disks while PostgreSQL cannot be
// reached. Until it can be, the log grows beyond PostgreSQL's cursor, which is of the other
// log, and another node comes to lead. Even so PostgreSQL gets every write that the cluster
// has, and keeps what it alone has. The cluster asks for a resync until it has had one.
func TestClusterSetBack(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	c := startCluster(t, settings{shards: 1, postgresURL: database})
	want := model{}
	write := func(what string, n int) {
		t.Helper()
		for i := range n {
			r := record{membership{fmt.Sprintf("%s-%d", what, i), segments[0]}, time.Now().Add(time.Hour).Unix()}
			mustWriteEventually(t, c.leaderOf(0), r)
			want.write(r)
		}
	}
	copied := func() {
		t.Helper()
		eventually(t, time.Minute, "PostgreSQL having every write", func() error {
			table, err := readTable(t.Context(), database)
			if err != nil {
				return err
			}
			return sameMap(table, want)
		})
	}
	restart := func() {
		t.Helper()
		c.startAll()
		c.waitReady(c.nodes...)
	}

	write("on the old disks", 20)
	copied()
	c.kill(c.nodes...)
	old := t.TempDir()
	for _, n := range c.nodes {
		if err := os.CopyFS(filepath.Join(old, n.id), os.DirFS(n.data)); err != nil {
			t.Fatal(err)
		}
	}
	restart()
	write("in PostgreSQL alone", 50)
	copied()
	c.kill(c.nodes...)

	for _, n := range c.nodes {
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(old, n.id), n.data); err != nil {
			t.Fatal(err)
		}
	}
	away, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer away.Close(context.WithoutCancel(t.Context()))
	if _, err := away.Exec(t.Context(), "begin; lock table headcount_cursor"); err != nil {
		t.Fatal(err)
	}
	restart()
	write("in the place of these", 100)
	first := c.leaderOf(0)
	c.kill(first)
	eventually(t, time.Minute, "another leader", func() error {
		if now := c.leaderOf(0); now == first {
			return fmt.Errorf("%s leads", now.id)
		}
		return nil
	})
	write("by another leader", 10)
	c.start(first)
	c.waitReady(first)
	if _, err := away.Exec(t.Context(), "rollback"); err != nil {
		t.Fatal(err)
	}
	copied()

	// The cursor has been taken back, so after a restart only the cluster's document knows.
	c.awaitFinding(finding.ResyncNeeded, "")
	c.wantLasting(finding.ResyncNeeded)
	c.kill(c.nodes...)
	restart()
	c.wantLasting(finding.ResyncNeeded)
	runTool(t, "resync", "--url", c.nodes[0].base).want(t, 0, "equal to PostgreSQL")
	c.awaitNoFinding(finding.ResyncNeeded)
	verify(t, c.nodes, want, 60, database)
}
