package cli

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"headcount/client"
)

func TestALookupPrintsItsBatchesAsOneResult(t *testing.T) {
	user := func(id string, titles ...string) (u client.User) {
		u.ID, u.Segments = id, []client.UserSegment{}
		for _, title := range titles {
			u.Segments = append(u.Segments, client.UserSegment{Title: title, Expiry: client.Never})
		}
		return u
	}
	users := []client.User{user("зоя", "a", "b\u202e"), user("somebody in no segment"), user("a longer ID", "a")}
	var table, document strings.Builder
	for _, out := range []userPrinter{&userTable{to: &table}, &userJSON{to: &document}} {
		if err := errors.Join(out.print(users[:2]), out.print(users[2:]), out.print(nil), out.end()); err != nil {
			t.Fatal(err)
		}
	}
	const want = `ID   SEGMENT  EXPIRES
зоя  a        never
зоя  b\u202e  never
a longer ID  a        never
`
	if table.String() != want {
		t.Errorf("the table is:\n%s", &table)
	}
	if whole, _ := json.Marshal(map[string]any{"users": users}); document.String() != string(whole)+"\n" {
		t.Errorf("the JSON is %s", &document)
	}
}

func TestALookupThatFailsHalfwaySaysHowFarItGot(t *testing.T) {
	serveWith(t, "id,segment\nann,sports\n")
	args := slices.Concat([]string{"lookup"}, slices.Repeat([]string{"ann"}, lookupUsers), []string{"no\x00name"})
	var out, errs strings.Builder
	status := Main(t.Context(), args, &out, &errs)
	if status == exitOK || strings.Count(out.String(), "sports") != lookupUsers || !strings.Contains(errs.String(), "only the first 1000 users") {
		t.Errorf("status %d, %d lines, errors %q", status, strings.Count(out.String(), "\n"), &errs)
	}
}
