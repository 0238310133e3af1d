package mirror

import (
	"reflect"
	"testing"

	"headcount/internal/wire"
)

func FuzzTally(f *testing.F) {
	known := newTitles(1, []string{"a", "b"})
	f.Add((&Tally{index: 7, titles: known, counts: []int64{3, 400}}).append(nil, 1))
	f.Add((&Tally{titles: newTitles(2, []string{"c"}), counts: []int64{1}}).append(nil, 1))
	f.Add((&Tally{titles: known, counts: []int64{1}}).append(nil, 1))
	f.Fuzz(func(t *testing.T, data []byte) {
		given := wire.Reader{Rest: data}
		if got := readTally(&given, known); !given.Damaged {
			got.Counts(0, func(string, int64) {})
			if again := readTally(&wire.Reader{Rest: got.append(nil, 1)}, known); !reflect.DeepEqual(got, again) {
				t.Errorf("%+v is read back as %+v", got, again)
			}
		}
	})
}
