package source

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzPairsAreThoseOfPackageJSON(f *testing.F) {
	for _, object := range []string{`{}`, `{ }`, `{"a":1}`, `{ "a\"" : "\\" ,` + "\n" + `"b":[{"c":"}"},[]], "":{}, "b" : ":," }`} {
		f.Add([]byte(object))
	}
	f.Fuzz(func(t *testing.T, object []byte) {
		var want map[string]json.RawMessage
		if json.Unmarshal(object, &want) != nil || want == nil {
			return
		}
		got := map[string]json.RawMessage{}
		for pairs := appendPairs(nil, bytes.TrimSpace(object)); len(pairs) > 0; pairs = pairs[2:] {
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
