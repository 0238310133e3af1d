package source_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"headcount/tools/source"
)

// Each of these files is fine by itself, except the last two. Some raise a doubt together.
var checkedFiles = []string{
	"",
	"user_id,segment,at,gone\n",
	"user_id,segment,at,gone\nu1,sports,1800000000,false\n",
	"user_id,segment,at,gone\nu2,Sports,1800000001,false\n",
	"user_id,segment,at,gone\nu3,news,1800000002000,false\n",
	"user_id,segment,at,gone\nu4,news,1800000003,true\n",
	"user_id,segment,at,gone\nu5,news,1800000004,D\n",
	"user_id,segment,at,gone,status\nu6,news,1800000005,false,done\n",
	"user_id,segment,at,gone,status\nu7,news,1800000006,false,pending\n",
	`{"user_id":"u8","segment":"NEWS","at":1800000007,"gone":false}`,
	`{"user_id":"u8","segment":"news","at":1800000007,"gone":false,"Status":"done"}`,
	`{"user_id":"u8","segment":"news","at":1800000007,"gone":false}`,
	"user_id,segment,at,gone\n1.5E+15,news,1800000008,false\n",
	"user_id,segment,at,gone\nu9,\"news\nu10,news,1800000009,false\n",
}

func TestACheckFindsWhatReadingInOrderFinds(t *testing.T) {
	for name, like := range map[string]source.File{
		"additions": {Columns: []string{"", "", "-"}},
		"removals":  {Remove: true},
		"ordered":   {OrderBy: "at"},
		"marked":    {Columns: []string{"", "", "-", "gone"}, RemoveIf: &source.Removal{Values: []string{"D"}}},
	} {
		const folders = 100
		fine := 0
		for seed := range uint64(folders) {
			random := rand.New(rand.NewPCG(seed, 0))
			folder := tree{}
			for i := range 2 + random.IntN(3) {
				folder[fmt.Sprint("in/", i)] = checkedFiles[random.IntN(len(checkedFiles))]
			}
			folder.enter(t)
			like.Values, like.Notes = withEnd.Values, new(source.Notes)
			got := checkFiles(t, like, "in")
			_, want := readFiles(t, like, "", "in")
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s, seed %d, %q: the check gives %v, and reading %v", name, seed, folder, got, want)
			}
			if want == nil {
				fine++
			}
		}
		if fine < folders/5 || fine > folders*4/5 {
			t.Errorf("%s: %d of %d folders are fine", name, fine, folders)
		}
	}
}

func TestACheckComparesTitlesInOrderWhereThereAreTooMany(t *testing.T) {
	var many strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&many, "u1,s%d\n", i)
	}
	const header = "user_id,segment\n"
	slow := strings.Repeat("u1,news\n", 500_000) // so that the second file is joined first
	tree{"in/a": header + slow, "in/b": header + "u1,News\n" + many.String(), "in/c": header}.enter(t)
	if err := checkFiles(t, withEnd, "in"); err == nil {
		t.Error("news and News raise no doubt")
	}
}

func TestACheckOfAllFormatsShowsItsProgressAndLeavesTheReadingAlone(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	const rows = 10_000 // so each file shows progress before its end
	table := requests{{"user_id", "segment"}}
	for i := range rows {
		table = append(table, []string{fmt.Sprint("u", i), "news"})
	}
	folder := tree{}
	for format, write := range requestFormats {
		folder[format] = write(t, table)
	}
	tree{"in.zip": folder.zipped(t)}.enter(t)
	like := withEnd
	like.Notes = new(source.Notes)
	files, err := source.OpenFiles(t.Context(), []string{"in.zip"}, like)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()

	var shown []int64
	err = files.Check(t.Context(), func() { shown = append(shown, source.ProgressOf(files).Read) })
	if size := source.ProgressOf(files).Size; err != nil || len(shown) < 2*len(folder) || shown[len(shown)-1] != size {
		t.Errorf("of %d bytes, the check showed %d: %v", size, shown, err)
	}
	err = files.Read(t.Context(), "", func(source.Found) error { return nil })
	if got := source.ProgressOf(files).Records; err != nil || got != int64(rows*len(folder)) {
		t.Errorf("%d records were read afterwards: %v", got, err)
	}
}

func checkFiles(t *testing.T, like source.File, path string) error {
	files, err := source.OpenFiles(t.Context(), []string{path}, like)
	if err != nil {
		return err
	}
	defer files.Close()
	return files.Check(t.Context(), func() {})
}
