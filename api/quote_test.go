package api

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
		quoted := appendText([]byte("x"), text)[1:]
		if err := json.Unmarshal(quoted, &back); err != nil {
			t.Fatalf("%q: %s: %v", text, quoted, err)
		}
		if utf8.ValidString(text) && back != text {
			t.Fatalf("%q came back as %q", text, back)
		}
	})
}
