package decode

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"headcount/internal/record"
	"headcount/internal/testenv/corpus"
)

// malformed are the reasons that are never given for valid JSON.
var malformed = []string{
	reasonNoBody, reasonKey, reasonColon, reasonComma, reasonTrailing, reasonUnterminated, reasonRawControl, reasonEscape,
	reasonLeadingZero, reasonValue, reasonLiteral, reasonNumber,
}

// Whatever is accepted, encoding/json accepts with equal values. Whatever only it
// accepts is refused for what it means.
func FuzzRecord(f *testing.F) {
	for _, good := range []string{
		`{"ID":"u1","segment":"s"}`,
		` { "expiredSegment" : 1999999999 , "segment" : "\u00e9\ud83d\ude00" , "ID" : "a\/b\"" } `,
		`{"\u0049D":"é\n","segment":"日本","expiredSegment":0}`,
		`{"id":"u1","Segment":"s","expiredsegment":null}`,
		`null`,
		`{"date":1.5,"ID":"u1","segment":"s","expiredSegment":1.83E9,"tags":[{}]}`,
		`{"ID":"u1","segment":"s","expiresIn":"30d","remove":false}`,
		`{"tags":["\u0041"],"ID":"u1","s\u0065gments" : [ "a" , "\u00e9" ],"remove":true}`,
		`{"ID":"u1","segments":[]}`,
		`{"ID":"u1","segments":[7,""],"segment":"s","segments":["a"],"expiresIn":1}`,
		`{"ID":"u1","segment":"s","segments":3,"expiresIn":1}`,
	} {
		f.Add([]byte(good))
	}
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		var want map[string]any
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		err := cmp.Or(json.Unmarshal(data, new(json.RawMessage)), decoder.Decode(&want))
		var titles [][]byte
		text := slices.Clone(data)
		listed := BeginsList(text)
		got, fault := decodeRecord(text, nil, &titles)
		if !fault.Found() && listed != got.listed {
			t.Fatalf("%q: BeginsList is %v for %+v", data, listed, got)
		}
		switch {
		case !fault.Found() && err != nil:
			t.Fatalf("%q is accepted as %+v, but encoding/json says: %v", data, got, err)
		case !fault.Found():
			number, isNumber := want[record.KeyExpiry].(json.Number)
			expiry, _ := number.Float64()
			if string(got.id) != want[record.KeyID] || !sameSegments(got, titles, want) || got.remove != (want[record.KeyRemove] == true) ||
				(got.end.Expiry == 0) != (want[record.KeyExpiry] == nil) || isNumber && float64(got.end.Expiry) != math.Ceil(expiry) {
				t.Fatalf("%q: %+v, want %v", data, got, want)
			}
		case err == nil && slices.Contains(malformed, fault.reason):
			t.Fatalf("%q is refused: %s", data, fault.Text())
		}
		if fault.Found() && (fault.at < 0 || fault.at > len(data)) {
			t.Fatalf("%q: fault at byte %d", data, fault.at)
		}
	})
}

func sameSegments(r parsedRecord, titles [][]byte, want map[string]any) bool {
	if !r.listed {
		return string(r.segment) == want[record.KeySegment]
	}
	list, isList := want[record.KeySegments].([]any)
	return isList && slices.EqualFunc(titles, list, func(title []byte, want any) bool { return string(title) == want })
}

func FuzzName(f *testing.F) {
	for _, name := range []string{"", "u1", "é", "é\u0085", "\x7f", "\xff", "a\x00", strings.Repeat("é", 65)} {
		f.Add([]byte(name))
	}
	f.Fuzz(func(t *testing.T, name []byte) {
		want := len(name) >= 1 && len(name) <= 128 && utf8.Valid(name) && !bytes.ContainsFunc(name, unicode.IsControl)
		if got := record.CheckName(name); (got == "") != want {
			t.Fatalf("%q: %q, want accepted: %v", name, got, want)
		}
	})
}

func BenchmarkDecodeRecord(b *testing.B) {
	for name, text := range map[string]string{
		"plain":   `{"ID":"fsas42aa3af","segment":"1aa1x","expiredSegment":1760086400}`,
		"escaped": `{"ID":"fsas\u00e942aa3af","segment":"1\/aa1x"}`,
		"changed": `{"ID":"fsas42aa3af","segment":"1aa1x","expiresIn":86400,"updated_at":1760000000,"__op":"u","__deleted":"false"}`,
		"shipped": `{"host":"web1","source":"stdout","timestamp":1760000000,"ID":"fsas42aa3af","segment":"1aa1x","expiredSegment":1760086400}`,
	} {
		b.Run(name, func(b *testing.B) {
			data := make([]byte, len(text))
			b.SetBytes(int64(len(text)))
			b.ReportAllocs()
			for b.Loop() {
				copy(data, text)
				if _, f := decodeRecord(data, nil, nil); f.Found() {
					b.Fatal(f.Text())
				}
			}
		})
	}
}
