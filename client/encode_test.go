package client

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzAChangeIsEncodedAsJSON(f *testing.F) {
	f.Add("u1", "sports", int64(1830000000), false)
	f.Add(`"remove":true`, "Café <&> \u2028", int64(0), false)
	f.Add(`CORP\anna`, "a\nb\x00", int64(-1), true)
	f.Add("\xff", "", int64(0), true)
	f.Fuzz(func(t *testing.T, id, segment string, expiry int64, remove bool) {
		want := Change{Membership{id, segment, UnixSeconds(expiry), Seconds(expiry / 7)}, remove, Order(strings.ToValidUTF8(id, ""))}
		line, err := want.appendTo(nil)
		if valid := utf8.ValidString(id) && utf8.ValidString(segment); valid != (err == nil) {
			t.Fatalf("%+v: %v", want, err)
		} else if !valid {
			return
		}
		var got Change
		if err := json.Unmarshal(line, &got); err != nil || got != want || bytes.Contains(line, newline) {
			t.Errorf("%s is read as %+v, %v; want %+v", line, got, err, want)
		}
	})
}
