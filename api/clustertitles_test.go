package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"headcount/internal/access"
	"headcount/internal/record"
	"headcount/node"
)

const oddTitle = `ads-"] ["x\`

// statusFor returns what a token gets of a status.
func statusFor(t *testing.T, status node.Status, who access.Token) (got node.Status, body string) {
	t.Helper()
	encoded, err := marshalStatus(status, &who)
	if err == nil {
		err = json.Unmarshal(encoded, &got)
	}
	if err != nil {
		t.Fatal(err)
	}
	return got, string(encoded)
}

var (
	readsAll  = access.Token{Roles: access.Read | access.Monitor}
	readsAds  = access.Token{Roles: access.Operate, Prefix: "ads-"}
	readsNone = access.Token{Roles: access.Monitor}
)

func TestATokenSeesOnlyItsTitlesWhateverAFindingSays(t *testing.T) {
	for _, wording := range []string{`differ: [%q %q %q] on "n1"`, `auf "n1" weichen %q, %q und %q ab`, `%q%q%q`} {
		say := func(titles ...string) string { return fmt.Sprintf(wording, titles[0], titles[1], titles[2]) }
		titles := []string{"ads-1", "buyers", oddTitle}
		status := node.Status{Findings: []node.Finding{{Message: say(titles...), Segments: titles}}, Placement: []string{say(titles...)}, PlacementSegments: titles}
		for _, c := range []struct {
			who  access.Token
			want []string
		}{
			{readsNone, []string{"…", "…", "…"}},
			{readsAds, []string{"ads-1", "…", oddTitle}},
			{readsAll, []string{"ads-1", "buyers", oddTitle}}, // the others have left the status as it was
		} {
			got, _ := statusFor(t, status, c.who)
			if f := got.Findings[0]; f.Message != say(c.want...) || !slices.Equal(f.Segments, c.want) {
				t.Errorf("%+v sees %q and %q, want %q", c.who, f.Message, f.Segments, c.want)
			}
			if got.Placement[0] != say(c.want...) {
				t.Errorf("%+v sees the placement %q, want %q", c.who, got.Placement, c.want)
			}
		}
	}
}

func TestATokenSeesOnlyItsProtectedSegments(t *testing.T) {
	const key = "write.protected_segments"
	protected := record.Titles(oddTitle + "\nbuyers\n")
	status := node.Status{Settings: map[string]string{key: protected.String()}, ProtectedSegments: protected}
	got, _ := statusFor(t, status, readsAds)
	if want := record.Titles(oddTitle + "\n…\n").String(); got.Settings[key] != want {
		t.Errorf("got %s, want %s", got.Settings[key], want)
	}
}

func TestATokenIsToldOnlyItsProtectedSegments(t *testing.T) {
	town := newTown()
	town.protected = record.Titles(oddTitle + "\nbuyers\n")
	s := serve(t, town, Options{})
	as := s.withTokens()
	for token, want := range map[string][]string{"write": {oddTitle, "buyers"}, "ads": {oddTitle}, "add": nil, "monitor": nil} {
		var got struct{ ProtectedSegments []string }
		s.do(t, "GET", "/token", "", as[token]).decode(t, &got)
		if !slices.Equal(got.ProtectedSegments, want) {
			t.Errorf("the token %s is told %q, want %q", token, got.ProtectedSegments, want)
		}
	}
}

// Release 0.6.0 stored findings without a list of their titles.
func TestTitlesAreHiddenInAFindingWithoutAListOfThem(t *testing.T) {
	message := fmt.Sprintf(`%q differ on "n1", as does ["buyers"]`, []string{"ads-1", "buyers", oddTitle})
	want := fmt.Sprintf(`%q differ on "n1", as does ["…"]`, []string{"ads-1", "…", oddTitle})
	got, body := statusFor(t, node.Status{Findings: []node.Finding{{Message: message}}}, readsAds)
	if got.Findings[0].Message != want || strings.Contains(body, "buyers") {
		t.Errorf("got %s, want the message %s", body, want)
	}
}
