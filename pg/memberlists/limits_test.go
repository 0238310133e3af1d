package memberlists

import (
	"strings"
	"testing"

	"headcount/internal/testenv"
)

func TestAListNeedsNoRoomToSort(t *testing.T) {
	testenv.Slow(t)
	f := newFixture(t)
	f.fill("buyers", 60_000)
	f.fill("optout", 1000)
	sizes := f.view.Sizes
	_, want, err := f.download("buyers AND NOT optout", "")
	if err != nil || strings.Count(want, "u1") != 59_000 {
		t.Fatalf("%d users without a limit (%v)", strings.Count(want, "u1"), err)
	}
	f.open(f.url + "&work_mem=64kB&temp_file_limit=1MB") // room for one fetch
	for _, f.view.Sizes = range []map[string]int64{sizes, nil} {
		if _, got, err := f.download("buyers AND NOT optout", ""); err != nil || got != want {
			t.Errorf("with the sizes %v: %d users (%v)", f.view.Sizes, strings.Count(got, "u1"), err)
		}
	}
}
