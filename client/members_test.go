package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"headcount/client"
)

func TestAStreamOfMembersIsWholeOrFails(t *testing.T) {
	for name, c := range map[string]struct {
		tail       string
		cut, whole bool
	}{
		"whole":                  {whole: true},
		"cut between two lines":  {cut: true},
		"cut within a line":      {tail: `{"ID":"u2`, cut: true},
		"ended within a line":    {tail: `{"ID":"u2`},
		"a proxy's page follows": {tail: "<html>\n"},
		"an overlong line":       {tail: `{"ID":"` + strings.Repeat("u", 1<<16) + "\"}\n"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Headcount-Copy-Age", "7")
			fmt.Fprint(w, `{"ID":"u1"}`+"\n"+c.tail)
			if w.(http.Flusher).Flush(); c.cut {
				panic(http.ErrAbortHandler)
			}
		}))
		t.Cleanup(server.Close)
		var got string
		var age time.Duration
		// No reply could meet this timeout.
		for id, err := range newClient(t, client.Options{AttemptTimeout: 1}, server.URL).AllMembers(t.Context(), "a", client.Age(&age)) {
			got += fmt.Sprintln(id, err)
		}
		rest, began := strings.CutPrefix(got, "u1 <nil>\n")
		if !began || age != 7*time.Second || c.whole && rest != "" || !c.whole && !strings.HasPrefix(rest, " the list is incomplete") {
			t.Errorf("%s: %q, %v old", name, got, age)
		}
	}
}
