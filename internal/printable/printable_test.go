package printable

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for text, want := range map[string]string{
		"München, 東京, می\u200cروم, \ufffd": "München, 東京, می\u200cروم, \ufffd",
		"a\x1b[2J\x07\x7f\u009b":           `a\u001b[2J\u0007\u007f\u009b`,
		"a\r\n\tb\u2028":                   `a\u000d\u000a\u0009b\u2028`,
		"\u202evsc.exe\u2066":              `\u202evsc.exe\u2066`,
		"\x9b2J\xe2\x80":                   `\x9b2J\xe2\x80`,
	} {
		if got := Line(text); got != want {
			t.Errorf("Line(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestACharacterMaySpanWrites(t *testing.T) {
	const text, want = "é\t\u009b😀\u202e\xe2\r\n", "é\t\\u009b😀\\u202e\\xe2\\u000d\n"
	for size := 1; size <= len(text); size++ {
		var got strings.Builder
		w := NewWriter(&got)
		for part := range slices.Chunk([]byte(text), size) {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
		if got.String() != want {
			t.Errorf("in writes of %d bytes: %q, want %q", size, &got, want)
		}
	}
}

func TestJSONKeepsItsValues(t *testing.T) {
	var all []rune
	for r := range rune(0x3000) {
		all = append(all, '\\', r)
	}
	var printed strings.Builder
	if err := json.NewEncoder(NewWriter(&printed)).Encode(string(all)); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsFunc(strings.TrimSuffix(printed.String(), "\n"), IsControl) {
		t.Error("a control character is printed")
	}
	var got string
	if err := json.Unmarshal([]byte(printed.String()), &got); err != nil || got != string(all) {
		t.Errorf("the value has changed: %v", err)
	}
}
