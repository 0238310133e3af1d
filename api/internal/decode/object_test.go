package decode

import (
	"encoding/json"
	"slices"
	"testing"

	"headcount/internal/record"
)

func TestObject(t *testing.T) {
	const usage = "give a code and a size"
	for body, want := range map[string]string{
		`{"code":"a","size":4}`:                                  "a  4",
		` { "size" : 4 , "n\u006fde" : "n\u0031", "code":"a" } `: "a n1 4",
		`{"code":"a","size":4,"Node":"n1"}`:                      `unknown key "Node": did you mean "node"? (at byte 29)`,
		`{"size":4}`:                                             "code is missing: add it (at byte 11)",
		`{"code":"a"}`:                                           usage + " (at byte 13)",
		`{"code":"a","size":"4"}`:                                usage + " (at byte 20)",
		`{"code":"a","code":"a","size":4}`:                       "code is given twice: give it once (at byte 20)",
		`{"code":7,"size":4}`:                                    "code must be a string in double quotes (at byte 9)",
		`{"code":"a","size":4,"node":""}`:                        "node " + record.ReasonNameEmpty + " (at byte 29)",
		``:                                                       reasonNoBody + " (at byte 1)",
	} {
		var code, node, size string
		take := func(literal string) bool {
			size = literal
			return literal == "4"
		}
		f := Object([]byte(body), "unknown", Name("code", &code), Name("node", &node).Optional(), Literal("size", usage, take))
		got := code + " " + node + " " + size
		if f.Found() {
			got = f.Text()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

func TestOtherKeysBesideALiteral(t *testing.T) {
	for body, want := range map[string]string{
		`{"x":4}`:          `unknown key "x": unknown (at byte 6)`,
		`{"size":4,"x":4}`: "size is given twice: give it once (at byte 15)",
	} {
		if got := Object([]byte(body), "unknown", Literal("size", "usage", func(string) bool { return true })).Text(); got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

// The IDs of a body that is accepted are those that encoding/json reads.
func FuzzLookup(f *testing.F) {
	for _, seed := range []string{`{"IDs":[]}`, `{"IDs":["u1","\u00e9\"" ]}`, `{"IDs":["u1",]}`, `{"IDs":[`, `{"IDs":[],"IDs":[]}`, `{"IDs":null}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		ids, fault := IDs([]byte(body), 1000)
		if fault.Found() {
			return
		}
		var want struct{ IDs []string }
		err := json.Unmarshal([]byte(body), &want)
		if err != nil || !slices.EqualFunc(ids, want.IDs, func(got []byte, want string) bool { return string(got) == want && record.CheckName(got) == "" }) {
			t.Fatalf("%q is read as %q, want %q, %v", body, ids, want.IDs, err)
		}
	})
}
