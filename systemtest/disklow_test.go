package systemtest

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/errcode"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
)

// Another program fills the disk of n2 until a tenth is left, and then until the node ends.
func TestADiskRunsLow(t *testing.T) {
	harness.ParallelLight(t)
	if !enterNamespaces(t) {
		return
	}
	d, err := disk.New(t, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		testenv.Unavailable(t, err)
	}
	c := harness.NewCluster(t, 3, harness.Settings{})
	c.Nodes[1].Data = filepath.Join(d.Dir, "n2")
	c.StartAll()
	c.WaitReady(c.Nodes...)
	if list, err := harness.FindingsOf(c.Nodes[1]); err != nil || slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DiskLow }) {
		t.Fatalf("with an empty disk: %v, %v", list, err)
	}

	freeOther := leave(t, d, 200<<20)
	c.AwaitFinding(finding.DiskLow, "n2")
	if err := freeOther(); err != nil {
		t.Fatal(err)
	}
	c.AwaitNoFinding(finding.DiskLow)

	// What is left has no room for another segment of the log, but for all smaller writes.
	freeOther = leave(t, d, 12<<20)
	c.AwaitFindings(harness.FindingWithin, "a full disk", func(list []finding.Finding) bool {
		return strings.Contains(fmt.Sprint(list), "the node's disk is full")
	})
	n := c.Nodes[1]
	wantEnd := func() {
		t.Helper()
		if last := harness.LastLines([]byte(harness.ReadText(t, n.Log)), 1); !strings.Contains(last, "the disk of "+n.Data+" is full") || strings.Contains(last, "sealed") {
			t.Errorf("the last line of the log is %s", last)
		}
	}
	var body strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&body, "{\"ID\":\"%0100d\",\"segment\":\"long\"}\n", i)
	}
	harness.Eventually(t, 2*time.Minute, "n2 ending", func() error {
		if !n.Process.Running() {
			return nil
		}
		got, err := harness.Send(t.Context(), harness.Request{Method: "POST", URL: c.Nodes[0].Base + "/users", ContentType: "application/x-ndjson", Body: []byte(body.String())})
		if got.Status == 400 || strings.Contains(string(got.Body), errcode.DiskFull) { // the two others are a majority with room
			t.Fatal(got)
		}
		return fmt.Errorf("it runs, and a write gets %v, %v", got.Status, err)
	})
	wantEnd()
	if down := c.AwaitFinding(finding.NodeDown, "n2"); !strings.Contains(down.Message, "its disk was full") || !strings.HasPrefix(down.Advice, "make room") {
		t.Errorf("the others say: %v", down)
	}

	free, err := d.Fill()
	if err != nil {
		t.Fatal(err)
	}
	c.Start(n)
	harness.Eventually(t, time.Minute, "n2 ending again", func() error {
		if n.Process.Running() {
			return errors.New("it runs")
		}
		return nil
	})
	wantEnd()
	if err := errors.Join(free(), freeOther()); err != nil {
		t.Fatal(err)
	}
	c.Start(n)
	c.WaitReady(n)
	c.AwaitNoFinding(finding.NodeDown)
	if damaged, _ := filepath.Glob(filepath.Join(n.Data, "*", "damaged-*")); damaged != nil {
		t.Errorf("a full disk was taken for damage: %v", damaged)
	}
}

func leave(t *testing.T, d *disk.Disk, bytes int64) (free func() error) {
	t.Helper()
	free, err := d.Leave(bytes)
	if err != nil {
		t.Fatal(err)
	}
	return free
}
