package cli

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"headcount/client"
	"headcount/internal/testenv"
)

func TestReplacingThroughAProxyThatForbidsIt(t *testing.T) {
	node := serveEmpty(t)
	to, err := url.Parse(os.Getenv(urlVariable))
	if err != nil {
		t.Fatal(err)
	}
	const one, two = "id,segment\nu1,a\n", "id,segment\nu1,a\nu1,b\n"
	for _, c := range []struct {
		name, text  string
		status      int  // for what is forbidden
		replacing   bool // is forbidden, besides DELETE
		afterUpload bool // it is forbidden only then
		says        string
	}{
		{"one segment", one, http.StatusForbidden, true, false, "testing whether a replacement is allowed, before the upload"},
		{"two segments", two, http.StatusForbidden, true, false, "testing whether a replacement is allowed, before the upload"},
		{"no such route", one, http.StatusNotFound, true, false, "testing whether a replacement is allowed, before the upload"},
		{"only DELETE", two, http.StatusForbidden, false, false, "testing whether a temporary segment can be removed, before the upload"},
		{"too late", one, http.StatusForbidden, true, true, "warning"},
	} {
		t.Run(c.name, func(t *testing.T) {
			forward, uploaded := testenv.NewProxy(to), atomic.Bool{}
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				forbidden := r.Method == http.MethodDelete || c.replacing && strings.HasSuffix(r.URL.Path, "/replace")
				ownDrafts := c.afterUpload || !c.replacing // only an import without an upload needs DELETE
				if forbidden && (uploaded.Load() || !c.afterUpload) || ownDrafts && r.URL.Path == "/uploads" {
					http.Error(w, "not forwarded", c.status)
					return
				}
				uploaded.CompareAndSwap(false, r.URL.Path == "/users")
				forward.ServeHTTP(w, r)
			}))
			defer proxy.Close()
			status, said := importText(t, c.text, "--replace", "--expires-in", "1d", "--url", proxy.URL)
			wantSaid(t, status, said, exitFailed, c.says, "not forwarded", "nothing was replaced")
			left := slices.Collect(maps.Keys(node.takeCounts(t)))
			if c.afterUpload != (len(left) > 0) || c.afterUpload && !strings.Contains(said, `the unfinished list "`+left[0]) {
				t.Errorf("%q is left after:\n%s", left, said)
			}
		})
	}
}

func TestAnImportNamesOldNodesOnlyIfTheyRefuseNever(t *testing.T) {
	serveEmpty(t)
	to, err := url.Parse(os.Getenv(urlVariable))
	if err != nil {
		t.Fatal(err)
	}
	const text = "id,segment,expiry\nu1,a,never\nu2,a,soon\n"
	status, said := importText(t, text)
	wantSaid(t, status, said, exitFailed, "1 record will never expire\n")
	if status, said = importText(t, text+"u3,a,2999-01-01\n"); strings.Contains(said, "0.4.0") {
		t.Errorf("for another expiry that is too far ahead:\n%s", said)
	}
	wantSaid(t, status, said, exitFailed, "warning", "more than 400 days ahead")

	// To an old node, never is an expiry like any other.
	forward := testenv.NewProxy(to)
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, fmt.Append(nil, int64(client.Never)), []byte("200000000000"))))
		forward.ServeHTTP(w, r)
	}))
	defer old.Close()
	if status, said = importText(t, text, "--url", old.URL); strings.Contains(said, "will never expire") {
		t.Errorf("of a record that was refused:\n%s", said)
	}
	wantSaid(t, status, said, exitFailed, "warning", "nodes before release 0.4.0")
}
