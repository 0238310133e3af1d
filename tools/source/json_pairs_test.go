package source

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzPairsAreThoseOfPackageJSON(f *testing.F) {
	for _, object := range []string{
		`{}`, `{ }`, `{"a":1}`, `{"a":}`, `{"a"}`, `{"a":1,}`, `{"a":1]`, `{"a":1} x`, `{"a":1`, `[]`, `null`, "{\"\xff\":\"\\ud800\"}",
		`{ "a\"" : "\\" ,` + "\n" + `"b":[{"c":"}"},[]], "":{}, "b" : ":," }`,
	} {
		f.Add([]byte(object))
	}
	f.Fuzz(func(t *testing.T, object []byte) {
		var want map[string]json.RawMessage
		isObject := json.Unmarshal(object, &want) == nil && want != nil
		pairs, err := new(cutter).appendPairs(nil, object)
		if (err == nil) != isObject {
			t.Fatalf("%q gives the error %v, but is an object: %t", object, err, isObject)
		}
		if err != nil {
			return
		}
		got := map[string]json.RawMessage{}
		for ; len(pairs) > 0; pairs = pairs[2:] {
			var key string
			if err := json.Unmarshal(pairs[0], &key); err != nil {
				t.Fatal(err)
			}
			got[key] = pairs[1]
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

func TestCuttingAnObjectAllocatesNothing(t *testing.T) {
	var c cutter
	var pairs [][]byte
	object := []byte(`{"ID":"u\u0031","segment":["a","b"],"expiredSegment":1830000000}`)
	allocs := testing.AllocsPerRun(100, func() { pairs, _ = c.appendPairs(pairs[:0], object) })
	if allocs != 0 || len(pairs) != 6 {
		t.Errorf("%v allocations for %q", allocs, pairs)
	}
}
