package cli

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

func TestReplacingThroughAProxyThatForbidsIt(t *testing.T) {
	node := serveEmpty(t)
	to, err := url.Parse(os.Getenv(urlVariable))
	if err != nil {
		t.Fatal(err)
	}
	const one, two = "id,segment\nu1,a\n", "id,segment\nu1,a\nu1,b\n"
	isReplacement := func(path string) bool { return strings.HasSuffix(path, "/replace") }
	isUpload := func(path string) bool { return strings.HasPrefix(path, "/uploads") }
	isBelowUploads := func(path string) bool {
		return strings.HasPrefix(path, "/uploads/") && !strings.HasSuffix(path, "/end")
	}
	const noReplacing, noUploads = "testing whether a replacement is allowed, before the upload", "a proxy blocks /uploads"
	for _, c := range []struct {
		name, text string
		blocks     func(path string) bool
		status     int
		says       string
	}{
		{"one segment", one, isReplacement, http.StatusForbidden, noReplacing},
		{"two segments", two, isReplacement, http.StatusForbidden, noReplacing},
		{"no such route", one, isReplacement, http.StatusNotFound, noReplacing},
		{"uploads need a login", one, isUpload, http.StatusUnauthorized, noUploads},
		{"uploads are forbidden", two, isUpload, http.StatusForbidden, noUploads},
		{"uploads are unknown", one, isUpload, http.StatusNotFound, noUploads},
		{"uploads take no POST", one, isUpload, http.StatusMethodNotAllowed, noUploads},
		{"only an upload's own path", two, isBelowUploads, http.StatusNotFound, noUploads},
	} {
		t.Run(c.name, func(t *testing.T) {
			forward := testenv.NewProxy(to)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if c.blocks(r.URL.Path) {
					http.Error(w, "not forwarded", c.status)
					return
				}
				if r.URL.Path == "/users" {
					t.Error("records are sent")
				}
				forward.ServeHTTP(w, r)
			}))
			defer proxy.Close()
			status, said := importText(t, c.text, "--replace", "--expires-in", "1d", "--url", proxy.URL)
			wantSaid(t, status, said, exitFailed, c.says, "not forwarded", "nothing was replaced")
			if left := node.takeCounts(t); len(left) > 0 {
				t.Errorf("%v is left after:\n%s", left, said)
			}
		})
	}
}

func TestAnImportTellsOfPermanentAndFarExpiries(t *testing.T) {
	serveEmpty(t)
	const text = "id,segment,expiry\nu1,a,never\nu2,a,soon\n"
	status, said := importText(t, text)
	wantSaid(t, status, said, exitFailed, "1 record will never expire\n")
	status, said = importText(t, text+"u3,a,2999-01-01\n")
	wantSaid(t, status, said, exitFailed, "warning", "more than 400 days ahead")
}
