package systemtest

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/systemtest/internal/harness"
)

func TestReplaceLeavesNothingBehindTheSampleProxy(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{Shards: 1}, "")
	text, _ := manySegments(1, 3)
	result := harness.Command(t, "import", "--replace", "--url", harness.StartHAProxy(t, []*harness.Node{n, n, n}), harness.WriteInput(t, "new.csv", text))
	result.Want(t, 1, "before the upload")
	result.Want(t, 1, "HEADCOUNT_FORWARD_ERASING")
	wantCounts(t, n, "", nil)
}

// startProxyWithoutUploads runs HAProxy with a rule that denies /uploads and the paths below it.
func startProxyWithoutUploads(t *testing.T, n *harness.Node) string {
	address := harness.Loopback(harness.FreePorts(t, 1))
	config := fmt.Sprintf(`
global
    maxconn 200
listen headcount
    mode http
    timeout connect 5s
    timeout client 1m
    timeout server 1m
    bind %s
    http-request deny if { path_beg /uploads }
    server node %s
`, address, n.HTTP)
	return harness.StartProxy(t, "haproxy", address, config, "-db", "-f")
}

func TestReplaceIsRefusedWhereAProxyBlocksUploads(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	proxy := startProxyWithoutUploads(t, s.Nodes[0])
	s.put("vip", "30d", "ann")
	s.put("buyers", "30d", "bob")
	s.run("saved", "put", "buying", "buyers").Want(t, 0, "saved")

	for _, command := range [][]string{
		importing(t, "cy,vip di,news", "--replace"),
		{"import", "--replace", "--segment", "vip", harness.WriteInput(t, "vip.csv", "id,expiry\ncy,never\n")},
		{"saved", "sync", "buying", "--to", "vip"},
	} {
		result := harness.Command(t, append(command, "--url", proxy)...)
		result.Want(t, 1, "a proxy blocks /uploads")
		result.Want(t, 1, "let the proxy pass /uploads and the paths below it")
		wantCounts(t, s.Nodes[0], "", map[string]int{"vip": 1, "buyers": 1})
		s.awaitMembers("ann")
	}

	harness.Command(t, importing(t, "cy,vip", "--url", proxy)...).Want(t, 0, "warning: this command may undo erasures")
	s.awaitMembers("ann", "cy")
}

// Where uploads are blocked, the command of 0.7.0 fills a temporary segment of its own.
func TestReleasedCommandReplacesWithoutAnUpload(t *testing.T) {
	old := lastRelease.program(t)
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "ann")

	drafts := make(chan string, 1)
	eraseBob := sync.OnceFunc(func() {
		drafts <- draftOf(t, s.Nodes[0])
		s.run("rm", "bob", "--suppress", "none")
	})
	proxy := s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if strings.HasPrefix(r.URL.Path, "/uploads") {
			node = http.NotFoundHandler()
		}
		if strings.HasSuffix(r.URL.Path, "/replace") && draftOf(t, s.Nodes[0]) != "" {
			eraseBob()
		}
		node.ServeHTTP(w, r)
	})
	harness.CommandOf(t, old, importing(t, "bob,vip cy,vip", "--replace", "--url", proxy)...).Want(t, 0, "replaced")
	s.awaitMembers("cy")

	// A late write makes the temporary segment again. It is removed, and replaces nothing.
	spent := <-drafts
	s.put(spent, "30d", "bob")
	s.await(http.MethodPost, "/segments/vip/replace", fmt.Sprintf(`{"with":%q}`, spent), http.StatusConflict, "used or emptied already")
	harness.Eventually(t, harness.CheckWithin, "the removal of the temporary segment", func() error {
		if left := draftOf(t, s.Nodes[0]); left != "" {
			return fmt.Errorf("%q is left", left)
		}
		return nil
	})
	s.awaitMembers("cy")
}

// draftOf returns the title of a temporary segment that an import has made without an upload, or "".
func draftOf(t *testing.T, n *harness.Node) string {
	headcount, err := client.New(client.Options{RetriesMax: 10}, n.Base)
	if err != nil {
		t.Error(err)
		return ""
	}
	defer headcount.Close()
	counts, err := headcount.Counts(t.Context(), client.Linearizable())
	if err != nil {
		t.Error(err)
	}
	for _, c := range counts {
		if draft.OwnerOf(c.Title) == draft.Import {
			return c.Title
		}
	}
	return ""
}
