package systemtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

const (
	uploadedTitle  = workload.Unmodelled + "uploaded"
	protectedTitle = workload.Unmodelled + "protected"

	liftedUser    = workload.Unmodelled + "lifted"
	forbiddenUser = workload.Unmodelled + "forbidden" // is suppressed for good
	erasedUser    = workload.Unmodelled + "erased"    // after the upload has begun
	uploadedUser  = workload.Unmodelled + "uploaded"

	drainedNode = 1
)

// guardedData is what clusters hold since the sixth release: an open upload, a lifted and a permanent suppression, a
// protected segment and a drained node.
type guardedData struct{ uploadID string }

func clientOf(t *testing.T, n *harness.Node) *client.Client {
	t.Helper()
	headcount, err := client.New(client.Options{RetriesMax: 20}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(headcount.Close)
	return headcount
}

func writeToUpload(ctx context.Context, u *client.Upload, id string) (client.BulkResult, error) {
	soon := client.UnixSeconds(time.Now().Add(time.Hour).Unix()) // so that no forecast has the draft
	return u.WriteAll(ctx, slices.Values([]client.Change{{Membership: client.Membership{ID: id, Segment: uploadedTitle, Expiry: soon}}}))
}

func fillGuards(t *testing.T, c *harness.Cluster, program string) *guardedData {
	t.Helper()
	run := func(args ...string) { harness.RunReleased(t, program, append(args, "--url", c.Nodes[0].Base)...) }
	run("rm", liftedUser, "--suppress", "never")
	run("unsuppress", liftedUser)
	run("rm", forbiddenUser, "--suppress", "never")
	run("put", uploadedUser, protectedTitle)
	run("set", "write.protected_segments", fmt.Sprintf("[%q]", protectedTitle))

	u, err := clientOf(t, c.Nodes[0]).BeginUpload(t.Context(), client.UploadOptions{Replace: true, Segments: []string{uploadedTitle}, Lease: time.Hour})
	if err == nil {
		_, err = writeToUpload(t.Context(), u, uploadedUser)
	}
	if err != nil {
		t.Fatal(err)
	}
	run("rm", erasedUser)
	run("drain", c.Nodes[drainedNode].ID)
	return &guardedData{uploadID: u.ID()}
}

func wantDrainedAndUndrain(t *testing.T, c *harness.Cluster) {
	t.Helper()
	id := c.Nodes[drainedNode].ID
	c.WaitReady(c.Nodes[0])
	c.AwaitFinding(finding.NodeDrained, id)
	harness.WaitSaying(t, "undrained", "undrain", id, "--url", c.Nodes[0].Base)
}

// verify wants all of it in a cluster of today's program. A restore ends the upload, and takes its settings from cluster.yml.
func (g *guardedData) verify(t *testing.T, n *harness.Node, restored bool) {
	t.Helper()
	harness.Command(t, "put", liftedUser, protectedTitle, "--url", n.Base).Want(t, 0, "created")
	harness.Command(t, "put", forbiddenUser, protectedTitle, "--url", n.Base).Want(t, 0, "suppressed")
	harness.Command(t, "get", forbiddenUser, "--url", n.Base).Want(t, 0, "permanently")

	u := clientOf(t, n).ResumeUpload(g.uploadID)
	late, err := writeToUpload(t.Context(), u, erasedUser)
	if restored {
		if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != http.StatusNotFound {
			t.Errorf("writing to the upload after a restore: %+v, %v", late, err)
		}
		return
	}
	if err != nil || late.Superseded != 1 {
		t.Errorf("the upload has forgotten an erasure: %+v, %v", late, err)
	}
	if _, err := u.Replace(t.Context(), uploadedTitle); err != nil {
		t.Fatal(err)
	}
	wantPages(t, n, uploadedTitle, follow.Set{uploadedUser: 1})
	harness.Command(t, "empty", protectedTitle, "--url", n.Base).Want(t, 1, "is protected")
}
