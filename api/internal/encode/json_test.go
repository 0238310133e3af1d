package encode

import (
	"encoding/json"
	"testing"
	"unicode/utf8"
)

// A reply holds names as encoding/json would read them back.
func FuzzQuote(f *testing.F) {
	f.Add("a\"b\\c\n\x00\xff\u2028é")
	f.Fuzz(func(t *testing.T, text string) {
		var back string
		quoted := Text([]byte("x"), text)[1:]
		if err := json.Unmarshal(quoted, &back); err != nil {
			t.Fatalf("%q: %s: %v", text, quoted, err)
		}
		if utf8.ValidString(text) && back != text {
			t.Fatalf("%q came back as %q", text, back)
		}
	})
}

// encoding/json would write a line end, U+2028 and invalid UTF-8 in other ways.
func TestMarshalersKeepTheEscapesOfText(t *testing.T) {
	const odd, quoted = "<\n\u2028\xff", "\"<\\u000a\u2028\uFFFD\""
	got := JSON([]any{String(odd), Strings{odd, ""}, Strings(nil), Segments{{Title: odd, UsersCount: 1}}, Segments(nil)})
	if want := `[` + quoted + `,[` + quoted + `,""],[],[{"title":` + quoted + `,"usersCount":1}],[]]` + "\n"; string(got) != want {
		t.Errorf("%q, want %q", got, want)
	}
}
