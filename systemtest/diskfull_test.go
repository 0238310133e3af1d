package systemtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/errcode"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/internal/wait"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// startOnSmallDisks starts three nodes, each on a file system with so many bytes free.
func startOnSmallDisks(t *testing.T, bytes int64, s harness.Settings) *harness.Cluster {
	var disks []*disk.Disk // first, so that they are taken away after the nodes
	for range 3 {
		d, err := disk.New(t, filepath.Join(t.TempDir(), "disk"))
		if err != nil {
			testenv.Unavailable(t, err)
		}
		leave(t, d, bytes)
		disks = append(disks, d)
	}
	c := harness.NewCluster(t, len(disks), s)
	for i, n := range c.Nodes {
		n.Data = filepath.Join(disks[i].Dir, "data")
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	return c
}

// keepErasing erases a user again and again, and wants each erasure to be accepted.
func keepErasing(t *testing.T, n *harness.Node) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var erasing sync.WaitGroup
	erasing.Go(func() {
		wait.Every(ctx, 100*time.Millisecond, func() {
			got, err := harness.SendWithin(context.Background(), time.Minute, harness.Request{Method: "DELETE", URL: n.Base + "/users/somebody"})
			if err != nil || got.Status != http.StatusOK {
				t.Errorf("an erasure: %v, %v", got, err)
			}
		})
	})
	stop = func() { cancel(); erasing.Wait() }
	t.Cleanup(stop)
	return stop
}

func isDiskFull(got harness.Reply) bool {
	return got.Status == http.StatusServiceUnavailable && strings.Contains(string(got.Body), `"code":"`+errcode.DiskFull+`"`)
}

// removeBesideAnAddition gives a writer an addition, which the full disks refuse, and a removal.
func removeBesideAnAddition(t *testing.T, n *harness.Node, removed client.Membership) {
	headcount, err := client.New(client.Options{}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	writer, err := headcount.NewWriter(client.WriterOptions{RetryFor: 5 * time.Second, Failed: func(c client.Change, err error) {
		if c.Remove {
			t.Error(err)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	writer.Add(t.Context(), client.Membership{ID: "new", Segment: "b"})
	writer.Write(t.Context(), client.Change{Membership: removed, Remove: true})
	if err := writer.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// PostgreSQL is down for longer than the disks last, which are far smaller than the outbox's limit asks for.
func TestAnOutageFillsTheDisks(t *testing.T) {
	harness.ParallelHeavy(t)
	if !enterNamespaces(t) {
		return
	}
	database := postgres.StartOwn(t)
	c := startOnSmallDisks(t, 300<<20, harness.Settings{Shards: 1, PostgresURL: database.Database})
	n, batches := c.Nodes[0], 0
	add := func() harness.Reply {
		got := postLongIDs(t, n, "a", batches, "1d")
		if got.Status == http.StatusOK {
			batches++
		} else if !isDiskFull(got) {
			t.Fatal(got)
		}
		return got
	}
	add()
	database.Stop()
	stopErasing := keepErasing(t, n)

	// At a rate at which the outbox would last for an hour, the disks set the estimate.
	harness.Eventually(t, time.Minute, "an estimate", func() error {
		add()
		var status struct {
			Copy     struct{ OutboxFullSeconds int64 }
			Findings []finding.Finding
		}
		err := harness.Get(t.Context(), n.Base+"/cluster", &status)
		if seconds := status.Copy.OutboxFullSeconds; seconds == 0 || seconds > 600 || !strings.Contains(fmt.Sprint(status.Findings), "the disks will be full first") {
			return fmt.Errorf("%+v, %v", status, err)
		}
		return nil
	})
	for refusals := 0; refusals < 100; {
		if isDiskFull(add()) {
			refusals++
			time.Sleep(harness.PollEvery)
		}
	}
	c.AwaitFinding(finding.DiskFull, "")
	t.Logf("the disks took %d rows", batches*longIDsPerBatch)

	stopErasing()
	follower := harness.AllBut(c.Nodes, c.LeaderOf(0), n)[0]
	c.Kill(follower)
	keepErasing(t, n)
	c.Start(follower)
	c.WaitReady(follower)
	wantCount := func(n *harness.Node) error {
		return harness.WantReply("GET", n.Base+"/segments/a/count?consistency=linearizable", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d`, batches*longIDsPerBatch-2))
	}
	removeBesideAnAddition(t, n, client.Membership{ID: fmt.Sprintf("%0100d", 1), Segment: "a"})
	removal := harness.WantReply("DELETE", harness.MembershipURL(n.Base, fmt.Sprintf("%0100d", 0), "a"), "", http.StatusOK, "deleted")
	if err := errors.Join(removal, harness.OnEach(c.Nodes, wantCount)); err != nil {
		t.Error(err)
	}

	const resumeWithin = 3 * time.Minute // the window is shortened by one step every 30 seconds
	database.Start()
	for range 20 {
		harness.Eventually(t, resumeWithin, "additions resuming", func() error {
			if got := add(); got.Status != http.StatusOK {
				return errors.New(got.String())
			}
			return nil
		})
	}
	harness.Command(t, "verify", "--url", n.Base, "--dsn", database.Database).Want(t, 0, "")
	c.AwaitFindings(resumeWithin, "additions resuming on all nodes", func(list []finding.Finding) bool {
		return !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DiskFull })
	})
	if err := harness.OnEach(c.Nodes, wantCount); err != nil {
		t.Error(err)
	}
}

// The log would fill the disks long before a snapshot is due. Writes wait for one that is taken early, and go on.
func TestSmallDisksTakeMoreWritesThanFitOntoThem(t *testing.T) {
	harness.ParallelHeavy(t)
	if !enterNamespaces(t) {
		return
	}
	const diskBytes = 250 << 20
	c := startOnSmallDisks(t, diskBytes, harness.Settings{Shards: 1, Raft: map[string]string{"snapshot_bytes": "1GiB"}})
	keepErasing(t, c.Nodes[1])
	for batch := range 2 * diskBytes / (100 * longIDsPerBatch) {
		harness.Eventually(t, time.Minute, "a write", func() error {
			got := postLongIDs(t, c.Nodes[0], "a", batch%10, "1d")
			if isDiskFull(got) {
				return errors.New(got.String())
			}
			if got.Status != http.StatusOK {
				t.Fatal(got)
			}
			return nil
		})
	}
	c.WaitReady(c.Nodes...)
}
