package cli

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"headcount/client"
	"headcount/internal/testenv"
)

// wantPrinted runs a command whose arguments are separated by |. A pattern must match all of its errors and output.
func wantPrinted(t *testing.T, args string, status int, pattern string) string {
	t.Helper()
	var out bytes.Buffer
	if got := Main(t.Context(), strings.Split(args, "|"), &out, &out); got != status || !regexp.MustCompile(`(?s)^`+pattern+`$`).Match(out.Bytes()) {
		t.Errorf("headcount %s: status %d and %q, want %d and %s", args, got, &out, status, pattern)
	}
	return out.String()
}

func TestSavedAudiencesOfARealNode(t *testing.T) {
	serveWith(t, "id,segment\nann,sports\nbob,sports\n")
	wantPrinted(t, "put|bob|optout|--expires-in|never", exitOK, `created\n`)
	wantPrinted(t, "get|bob|optout", exitOK, `never\n`)
	wantPrinted(t, "saved|put|a/b ü|sports AND NOT optuot|--description|for May", exitOK, `.*"optuot" has no members\nsaved\n`)
	wantPrinted(t, "saved|count|a/b ü", exitOK, `.*"optuot" has no members\n2\n`)
	wantPrinted(t, "saved|put|a/b ü|sports", exitFailed, `.*give --replace.*`)
	wantPrinted(t, "saved|put|a/b ü|sports\nAND NOT optout|--replace", exitOK, `saved\n`)
	wantPrinted(t, "saved|put|50%|optout|--replace", exitOK, `saved\n`)
	wantPrinted(t, "saved|list", exitOK, `NAME .*\n50% +[-1] .*\na/b ü +[-1] .* sports AND NOT optout  for May\n`)
	wantPrinted(t, "saved|history|50%", exitOK, `TICK .*`)
	wantPrinted(t, "saved|of|ann", exitOK, `a/b ü\n`)
	wantPrinted(t, "saved|rm|a/b ü", exitOK, `deleted\n`)
	wantPrinted(t, "saved|of|ann", exitOK, ``)
	wantPrinted(t, "saved|rm|a/b ü", exitFailed, `.*404 Not Found.*`)
	wantPrinted(t, "saved|put|a|sports|OR|news", exitUsage, `.*as 3 arguments.*`)
	wantPrinted(t, "saved|put|a|NOT sports", exitUsage, `.*none of its segments.*`)
	wantPrinted(t, "members|sports OR typo", exitFailed, `.*member_lists.*`)
	wantPrinted(t, "members|sports|--limit|0", exitUsage, `.*give 1 or more\n`)
}

func TestAGapIsShownInItsPlace(t *testing.T) {
	got := showHistory(client.SavedHistory{Gaps: []client.UnixSeconds{2}, Points: []client.SavedPoint{
		{Point: client.Point{At: 1, UsersCount: 7}, EmptySegments: []string{"a"}}, {Point: client.Point{At: 3}, Changed: true},
	}})
	if got != `TICK                  USERS  NOTE
1970-01-01T00:00:01Z  7      "a" has no members
1970-01-01T00:00:02Z  -      not counted
1970-01-01T00:00:03Z  0      the expression has changed` {
		t.Error(got)
	}
}

func TestALatePointShowsAsLate(t *testing.T) {
	late := client.Point{At: 60, UsersCount: 7, CountedAt: 300}
	const want = `TICK                  USERS  NOTE
1970-01-01T00:01:00Z  7      late: counted at 1970-01-01T00:05:00Z`
	for _, got := range []string{
		showTicks(client.Points{Points: []client.Point{late}}),
		showHistory(client.SavedHistory{Points: []client.SavedPoint{{Point: late}}}),
	} {
		if got != want {
			t.Error(got)
		}
	}
}

func TestDemoSuggestsWhatWorksAndCanBeRepeated(t *testing.T) {
	serveWith(t, "id,segment\nann,sports\n")
	node := os.Getenv(urlVariable)
	seed := "seed|--demo|--users|1000|--url|" + node + "/, " + node
	wantPrinted(t, seed, exitFailed, `.*such as in "sports".*`)
	report := wantPrinted(t, seed+"|--force", exitOK, `posted \d+ memberships of 1000 users.*saved the audience.* `+node+`/console\n.*/users/user-1\n.*`)
	for _, name := range regexp.MustCompile(`saved the audience (.*)`).FindAllStringSubmatch(report, -1) {
		wantPrinted(t, "saved|count|"+name[1], exitOK, `[1-9]\d*\n`)
	}
	wantPrinted(t, "saved|of|user-1", exitOK, `.+`)
	wantPrinted(t, "saved|put|cart-reminder|sports|--replace", exitOK, `saved\n`)
	counts := wantPrinted(t, "count", exitOK, `.+`)
	wantPrinted(t, seed, exitOK, `.*cart-reminder exists.*`)
	wantPrinted(t, "count", exitOK, regexp.QuoteMeta(counts))
	wantPrinted(t, "saved|of|ann", exitOK, `cart-reminder\n`)
}

func TestTheClientRepeatsAChangeWhoseReplyWasLost(t *testing.T) {
	serveWith(t, "id,segment\nann,sports\n")
	node, _ := url.Parse(os.Getenv(urlVariable))
	lose := make(chan string, 1) // the next reply; meanwhile, somebody saves this expression unless it is empty
	proxy := testenv.NewProxy(node)
	proxy.ModifyResponse = func(*http.Response) error {
		if len(lose) == 0 {
			return nil
		}
		if q := <-lose; q != "" {
			wantPrinted(t, "saved|put|--replace|a|"+q, exitOK, `.*saved\n`)
		}
		return errors.New("the reply is lost")
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	headcount, err := client.New(client.Options{RetriesMax: 5}, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	a := client.SavedAudience{Name: "a"}
	for _, a.Expression = range []string{"created", "edited"} {
		lose <- ""
		if a, err = headcount.SaveAudience(t.Context(), a); err != nil {
			t.Fatal(err)
		}
	}
	lose <- "theirs"
	a.Expression = "mine"
	if _, err := headcount.SaveAudience(t.Context(), a); !errors.Is(err, client.ErrUnknown) || !hasStatus(err, 412) {
		t.Fatalf("a retry after somebody's change: %v", err)
	}
	if err := headcount.DeleteAudience(t.Context(), "a", a.ETag); !errors.Is(err, client.ErrNotApplied) || !hasStatus(err, 412) {
		t.Fatalf("deleting an old revision: %v", err)
	}
	if a, err = headcount.SavedAudience(t.Context(), "a"); err != nil || a.Expression != "theirs" {
		t.Fatalf("%+v, %v", a, err)
	}
	lose <- ""
	if err := headcount.DeleteAudience(t.Context(), "a", a.ETag); err != nil {
		t.Fatal(err)
	}
}
