package api

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestAnUnknownKeyOfARecordIsNamedInEveryKindOfBody(t *testing.T) {
	const listed = ": the keys of a record are ID, "
	cases := []struct{ name, record, want string }{
		{"another case", `{"id":"u1","segment":"s"}`, `unknown key "id": did you mean "ID"? (at byte 7)`},
		{"another name", `{"ID":"u1","segment_title":"s"}`, `unknown key "segment_title": did you mean "segment"?`},
		{"a list", `{"ID":"u1","Segments":["s"]}`, `unknown key "Segments": did you mean "segments"?`},
		{"an expiry", `{"ID":"u1","segment":"s","expires_at":1830000000}`, `unknown key "expires_at": did you mean "expiredSegment"?`},
		{"a lifetime", `{"ID":"u1","segment":"s","TTL":60}`, `unknown key "TTL": did you mean "expiresIn"?`},
		{"a removal", `{"ID":"u1","segment":"s","expiresIn":5,"Remove":true}`, `unknown key "Remove": did you mean "remove"?`},
		{"among a shipper's keys", `{"host":"h","userId":"u1","segment":"s","expiresIn":5,"pid":1}`, `unknown key "userId": did you mean "ID"?`},
		{"escaped", `{"\u0069d":"u\"1","segment":"s"}`, `unknown key "id": did you mean "ID"?`},
		{"beside the key that it resembles", `{"ID":"u1","segment":"s","title":"Home"}`, `unknown key "title"` + listed},
		{"like no key", `{"ID":"u1","segment":"s","host":"h"}`, `unknown key "host"` + listed},
		{"empty", `{"ID":"u1","segment":"s","":1}`, `unknown key ""` + listed},
		{"like the name of a field in other errors", `{"a title in segments":1}`, `unknown key "a title in segments"` + listed},
		{"unprintable", `{"a\n\"\u001b\u202e":1}`, `unknown key "a\n\"\x1b\u202e"` + listed},
		{"long", `{"x` + strings.Repeat("é", 5000) + `":1}`, `unknown key "x` + strings.Repeat("é", 19) + `"...` + listed},
	}
	const good = `{"ID":"u2","segment":"s"}`
	s := serve(t, newTown(), Options{})
	for _, c := range cases {
		if got := s.post(t, asJSON, c.record).problem(t, 400); !strings.HasPrefix(got.Detail, c.want) {
			t.Errorf("%s, alone: %q, want %q", c.name, got.Detail, c.want)
		}
		for contentType, body := range map[string]string{
			asJSON:                               "[" + c.record + "," + good + "]",
			"Content-Type: application/x-ndjson": c.record + "\n" + good + "\n",
		} {
			var reply struct {
				Rejections []struct{ Reason, Code string }
			}
			got := s.post(t, contentType, body)
			if err := json.Unmarshal([]byte(got.body), &reply); err != nil || got.status != 200 || len(reply.Rejections) != 1 {
				t.Fatalf("%s, %s: %v, %v", c.name, contentType, got, err)
			}
			if r := reply.Rejections[0]; !strings.HasPrefix(r.Reason, c.want) || r.Code != "malformed" {
				t.Errorf("%s, %s: %+v, want %q", c.name, contentType, r, c.want)
			}
		}
	}
}

func TestACompleteRecordMayHaveKeysThatLookMisspelt(t *testing.T) {
	s := serve(t, newTown(), Options{})
	if got := s.post(t, asJSON, `{"id":7,"ID":"u1","title":"Home","segment":"s","ttl":1,"expiresIn":60}`); got.status != 201 {
		t.Error(got)
	}
}

func TestARowThatIsMarkedAsDeletedIsNotAdded(t *testing.T) {
	town := newTown()
	s := serve(t, town, Options{})
	record := func(fields string) string { return `{"ID":"u1",` + fields + `,"segment":"s","expiresIn":60}` }
	for _, mark := range []string{
		`"__deleted":"true"`, `"_fivetran_deleted":true`, `"isDeleted":1`, `"DELETED_FLAG":"Y"`, `"delete":true`, `"run_deleted":true`, `"deleted":-1`,
		`"_ab_cdc_deleted_at":"2027-01-02T03:04:05Z"`, `"_sdc_deleted_at":1790000000000`, `"__deleted":true,"remove":false`,
		`"op":"d"`, `"__op":"\u0064"`, `"Op":"D"`, `"_change_type":"delete"`, `"METADATA$ACTION":"DELETE"`, `"__$operation":1`,
	} {
		for _, c := range [][2]string{
			{asJSON, record(mark)},
			{asJSON, "[" + record(mark) + "]"},
			{asJSON, `{"ID":"u1","segments":["s"],"expiresIn":60,` + mark + "}"},
			{"Content-Type: application/x-ndjson", record(mark) + "\n"},
		} {
			if got := s.post(t, c[0], c[1]).problem(t, 400); !strings.Contains(got.Detail, "marks the row as deleted") {
				t.Errorf("%s: %q", c[1], got.Detail)
			}
		}
	}
	if held := town.snapshot(); len(held) > 0 {
		t.Errorf("added: %v", held)
	}
	for _, fields := range []string{
		`"__deleted":"false"`, `"_fivetran_deleted":false`, `"is_deleted":0`, `"deleted":0.0`, `"_ab_cdc_deleted_at":null`, `"deleted_at":""`,
		`"deleted_at":"0001-01-01T00:00:00Z"`, `"deleted_at":"9999-12-31"`, `"deleted_at":"\\N"`, `"deleted_at":-1`, `"deleted":[]`,
		`"not_deleted":true`, `"isUndeleted":true`,
		`"op":"u"`, `"__$operation":2`, `"operation":1`, `"shop":"d"`, `"developer":"D"`, `"can_delete":true`, `"action":"delete"`, `"_":true`,
	} {
		if got := s.post(t, asJSON, record(fields)); got.status >= 300 {
			t.Errorf("%s: %v", fields, got)
		}
	}
	if got := s.post(t, asJSON, record(`"__deleted":true,"remove":true`)); got.status != 200 || len(town.snapshot()) > 0 {
		t.Errorf("a removal with a mark: %v", got)
	}
}
