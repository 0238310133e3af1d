package systemtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// A recovery sets a node's data aside, and a user is erased afterwards.
func TestDataThatWasSetAsideIsPurged(t *testing.T) {
	harness.ParallelLight(t)
	const id = "someone@example.com"
	s := startSite(t, harness.Settings{Shards: 1})
	n := s.Nodes[0]
	s.put("news", "30d", id, "other")
	s.rebuild(n.Data, "recover", "--yes")
	s.await("DELETE", "/users/"+id, "", 200, "")

	// A damaged replica from a month ago goes at once, and shows that the node has looked at all that was set aside.
	damaged, then := filepath.Join(n.Data, "groups", "damaged-shard-0"), time.Now().AddDate(0, -1, 0)
	if err := errors.Join(os.Mkdir(damaged, 0o700), os.Chtimes(damaged, then, then)); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "the deletion of the damaged replica", func() error {
		if _, err := os.Stat(damaged); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("it is there: %v", err)
		}
		return nil
	})
	if len(testenv.FilesWith(t, filepath.Join(n.Data, "replaced"), id)) == 0 {
		t.Fatal("the data from before the recovery was deleted before its time")
	}

	s.run("set", "cluster.purge_within", "10s").Want(t, 0, "set")
	harness.Eventually(t, time.Minute, "the purge", func() error {
		if files := testenv.FilesWith(t, n.Data, id); len(files) > 0 {
			return fmt.Errorf("%v have the ID", files)
		}
		return nil
	})
}

func TestFilesOfIDsArePrivate(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.NewCluster(t, 1, harness.Settings{Shards: 1, PostgresURL: s.database, More: follow.Allowed})
	s.StartAll()
	s.WaitReady(s.Nodes...)
	s.put("vip", "30d", "ann")
	s.awaitMembers("ann")
	bad := harness.WriteInput(t, "bad.csv", "user_id,segment,expires_at\nbob,vip,never\ncy,vip,soon\n")
	for _, command := range [][]string{{"export", "--dsn", s.database, "--segment", "vip", "--to"}, {"backup", "--to"}, {"import", bad, "--refused"}} {
		path := filepath.Join(t.TempDir(), "file")
		for _, before := range []string{"no file", "a file that all can read"} {
			result := s.run(append(command, path)...)
			if info, err := os.Stat(path); err != nil || info.Size() == 0 || info.Mode() != 0o600 {
				t.Fatalf("%s after %s: %+v, %v\n%v", command[0], before, info, err, result)
			}
			if err := os.Chmod(path, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}
