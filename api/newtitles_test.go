package api

import (
	"testing"

	"headcount/fsm"
	"headcount/node"
)

func TestANewTitleHasNoSpacesAtItsEnds(t *testing.T) {
	town := newTown()
	for _, title := range []string{"old ", "draft"} {
		if _, _, err := town.Write(fsm.Record{Op: fsm.OpPut, ID: []byte("u0"), Segment: []byte(title), Expiry: town.now.Unix() + 60}); err != nil {
			t.Fatal(err)
		}
	}
	s := serve(t, town, Options{})
	const refused = "begins or ends with a space"
	for _, c := range []struct {
		request, body string
		status        int
		says          string
	}{
		{"POST /users", `{"ID":"u1","segment":"optout "}`, 400, refused},
		{"POST /users", "{\"ID\":\"u1\",\"segment\":\"\u00a0optout\"}", 400, refused},
		{"POST /users", `{"ID":"u1","segments":["news"," optout"]}`, 400, refused},
		{"POST /users", `[{"ID":"u1","segment":"a b"},{"ID":"u1","segment":"a "}]`, 200, `"code":"bad-segment"`},
		{"POST /segments/new%20/replace", `{"with":"draft"}`, 400, refused},
		{"POST /uploads", `{"kind":"replace","segments":["new "]}`, 400, refused},
		{"PUT /segments/new%20/watch", "", 400, refused},
		{"POST /users", `{"ID":"u1","segment":"gone ","remove":true}`, 200, "absent"},

		{"POST /users", `{"ID":" u1 ","segment":"old "}`, 201, "created"},
		{"POST /users", `[{"ID":"u2","segment":"old "}]`, 200, `"created":1`},
		{"GET /segments/old%20/count", "", 200, `"usersCount":3`},
		{"DELETE /users/u2/segments/old%20", "", 200, "deleted"},
		{"POST /uploads", `{"kind":"replace","segments":["old "]}`, 200, "upload"},
		{"POST /segments/old%20/replace", `{"with":"draft"}`, 200, "replaced"},
		{"POST /segments/old/replace", `{"with":"old "}`, 200, "replaced"},
		{"POST /users", `{"ID":"u1","segment":"old "}`, 400, refused},
	} {
		s.wants(t, c.request+" "+c.body, c.status, c.says)
	}
	if held := town.snapshot(); len(held) != 2 || held[membershipKey{"u0", "old"}] == 0 || held[membershipKey{"u1", "a b"}] == 0 {
		t.Errorf("the memberships are %v", held)
	}
}

func TestAPaddedTitleThatCannotBeLookedUpIsNotApplied(t *testing.T) {
	town := newTown()
	town.readErr = &node.Behind{Reason: "a shard is missing"}
	s := serve(t, town, Options{})
	s.wants(t, `POST /users {"ID":"u1","segment":"old "}`, 503, "cannot tell")
	s.wants(t, `POST /users [{"ID":"u1","segment":"old "}]`, 503, `"notApplied":1`)
	s.wants(t, `POST /users [{"ID":"u1","segment":"s"},{"ID":"u1","segment":"old "}]`, 504, "1 were applied, 1 were not")
}
