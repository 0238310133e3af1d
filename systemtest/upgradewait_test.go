package systemtest

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// startAllButTheThird starts two nodes of a release before 0.7.0, and wants each to name the node that it waits for.
func (f *fixture) startAllButTheThird() {
	f.t.Helper()
	const words = "its upgrade waits for n3:"
	for _, n := range f.Nodes[:2] {
		f.Start(n)
	}
	for _, n := range f.Nodes[:2] {
		harness.Eventually(f.t, time.Minute, n.ID+" naming the missing node", func() error {
			if !strings.Contains(harness.ReadText(f.t, n.Log), words) {
				return errors.New("its log does not")
			}
			return harness.WantReply(http.MethodGet, n.Base+"/readyz", "", http.StatusServiceUnavailable, words)
		})
		if err := harness.WantReply(http.MethodPost, n.Base+"/users", recordOf("early", "sports", f.inDays(1)), http.StatusServiceUnavailable, ""); err != nil {
			f.t.Error(err)
		}
	}
}

// The first upgrade of an older cluster needs all nodes. The others go on as soon as the last has started.
func TestUpgradeWaitsForEveryNode(t *testing.T) {
	forEachFixture(t, []release{"0.5.0"}, []string{stoppedState}, func(t *testing.T, f *fixture) {
		f.startAllButTheThird()
		f.Start(f.Nodes[2])
		f.WaitReady(f.Nodes...)
		f.wantWhole(false)
	})
}

// The node that the others wait for is lost for good. The way out is to recover a survivor.
func TestUpgradeRecoversFromALostNode(t *testing.T) {
	forEachFixture(t, []release{"0.1.0", "0.6.0"}, []string{killedState}, func(t *testing.T, f *fixture) {
		f.startAllButTheThird()
		f.stopRunning()
		f.offline(f.Nodes[0], "recover", "--with", f.Nodes[1].Data, "--yes").Want(t, 0, "done")
		f.emptyDirectories(f.Nodes[1:]...)
		f.wantWholeAfterRebuild()
	})
}

// The other way out is a backup, which the survivors' directories can give even if the release had none.
func TestUpgradeRestoresAfterALostNode(t *testing.T) {
	forEachFixture(t, []release{"0.1.0", "0.6.0"}, []string{killedState}, func(t *testing.T, f *fixture) {
		f.startAllButTheThird()
		f.stopRunning()
		file := filepath.Join(t.TempDir(), "recovered")
		f.offline(f.Nodes[0], "recover", "--with", f.Nodes[1].Data, "--to", file).Want(t, 0, "")
		f.emptyDirectories(f.Nodes...)
		f.offline(f.Nodes[0], "restore", file).Want(t, 0, "done")
		f.wantWholeAfterRebuild()
	})
}
