package decode

import (
	"net/url"
	"testing"
)

func FuzzUnescapePath(f *testing.F) {
	for _, seed := range []string{"", "u1", "a%2Fb", "%", "%4", "%zz", "100%25", "a+b", "%c3%A9", "%00", "é"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		want, err := url.PathUnescape(raw)
		got, ok := UnescapePath([]byte("kept"), []byte(raw))
		if ok != (err == nil) || (ok && string(got) != "kept"+want) {
			t.Fatalf("%q: %q, %v, want %q, %v", raw, got, ok, want, err)
		}
	})
}
