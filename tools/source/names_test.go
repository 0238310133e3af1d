package source_test

import (
	"encoding/json"
	"strings"
	"testing"

	"headcount/tools/source"
)

func TestWhichNamesAreDoubts(t *testing.T) {
	isRead := func(id, title string, verbatim bool) bool {
		object, _ := json.Marshal(map[string]string{"id": id, "segment": title})
		f := withEnd
		f.From, f.Notes, f.Verbatim = strings.NewReader(string(object)), new(source.Notes), verbatim
		found := readAll(t, &f, "")[0]
		return found.Problem == "" && found.ID == id && found.Segment == title
	}
	for _, id := range []string{
		"ann", "Ann", "007", "-5", "_ann_", "#1042", "Ann Lee", "Lovelace, Ada", "O'Brien", "зоя", "❤️", `CORP\anna`,
		"o'neil+news@mail.example.com", "зоя@пример.рф", "auth0|ann@example.com", "@ann@example.social", "@ann:example.org", "ann@host",
		"{3F2504E0-4F89}", "urn:user:17", "https://example.com/u/17", "+aGk/w==", "aGk-_w..", "GA1.2.123456789.1700000000", "1234567890.1700000000",
		"192.168.100.200", "2001:db8::1", "123.456.789-00", "17.5", "+49 151 1234 5678", "(555) 010-0123", "06 12 34 56 78",
	} {
		if !isRead(id, "s", false) {
			t.Errorf("the ID %q is not read", id)
		}
	}
	for _, title := range []string{"NA", "18+", "Home, garden", "Sports (EU)", "[EU] news", `TV 55"`, `"Best" buyers`, "intent:auto", "1.000", "user"} {
		if !isRead("u1", title, false) {
			t.Errorf("the title %q is not read", title)
		}
	}
	for _, id := range []string{
		"Ann <ann@example.com>", "mailto:ann@example.com", "ann@example.com;", "ann@example.com.", "Ann@example.com", "ann@example.com?subject=x",
		"● u1", "→ 1002", "ID: 1002", "1001  Ann", "00123    00124", "#ann@example.com", "sip:ann@example.com", "ann@example.com|bob@example.com", "ann@example.com=20",
		"100.234", "1,234,567", "1 234", "100234,00", `="007"`, "- u1", "u1 (Ann)", "|---|", "─────", "(2 rows)", "2 rows selected.", "Total", "guest", "email",
	} {
		if isRead(id, "s", false) || !isRead(id, "s", true) {
			t.Errorf("the ID %q is no doubt that --verbatim settles", id)
		}
	}
	for _, title := range []string{`"optout"`, "“optout”", "'optout'", `="007"`, "<optout>", "**optout**", "optout;", "[optout]", "undefined", "opt\u200bout"} {
		if isRead("u1", title, false) || !isRead("u1", title, true) {
			t.Errorf("the title %q is no doubt that --verbatim settles", title)
		}
	}
}
