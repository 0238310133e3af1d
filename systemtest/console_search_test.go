package systemtest

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"headcount/systemtest/internal/harness"
)

// sized returns segments with so many users each.
func sized(sizes map[string]int) lifetimes {
	l := lifetimes{}
	for title, users := range sizes {
		for i := range users {
			l.add(title, fmt.Sprint("u", i), 30)
		}
	}
	return l
}

func TestConsoleSearchesByWords(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	sized(map[string]int{
		"running shoes": 1, "running shoes, red": 2, "old running shoes": 3, "intent:running-shoes": 4, "SHOES_for_Running": 5,
		"running": 9, "shoes": 8, "consent:opted-out": 1, "ΟΔΟΣ/İzmir": 1, "c++": 1, "cars": 1,
	}).post(t, n)
	askSaved(t, n, "PUT", "spring", `{"q":"intent:running-shoes"}`, 201, "")
	askSaved(t, n, "PUT", "summer", `{"q":"running"}`, 201, "")
	b := openConsole(t, underPrefix(n))
	closestFirst := []string{"running shoes", "running shoes, red", "old running shoes", "SHOES_for_Running", "intent:running-shoes"}
	for _, search := range []struct {
		typed string
		want  []string
	}{
		{"running shoes", closestFirst},
		{"Shoes, INTENT", []string{"intent:running-shoes"}},
		{"izmir οδοσ", []string{"ΟΔΟΣ/İzmir"}},
		{"c++", []string{"c++"}},
		{"running boots", nil},
		{"running shoes", closestFirst},
	} {
		b.Press("#search", search.typed)
		b.Sees(fmt.Sprintf("%d of 11 segments", len(search.want)))
		b.Shows("tbody a", search.want...)
	}
	b.TabTo("#by-users", "\r")
	b.Shows("tbody td:nth-child(3)", "5", "4", "3", "2", "1")

	b.Press("#search", "red shoes")
	b.Shows("tbody a", "running shoes, red")
	file := b.Download("segments.csv", func() { b.TabTo("#download", "\r") })
	if rows := readCSV(t, file); !bytes.HasPrefix(file, []byte("\ufefftitle,")) || !reflect.DeepEqual(rows, [][]string{{"running shoes, red", "2", "", "0", ""}}) {
		t.Errorf("the CSV is %q, want the one match", file)
	}

	b.Follow("#audience")
	b.TabTo("#all", "running shoes")
	b.Shows("#all-options:not([aria-busy]) .name", closestFirst...)
	b.Press("#all", "\r")
	b.Shows(".chips a", "running shoes")
	// The exact title is no longer on offer, and only one other matches. Enter must not take that one.
	b.Follow("#audience?any=running+shoes&any=running+shoes,+red&any=old+running+shoes&any=SHOES_for_Running")
	b.Shows(".chips a", closestFirst[:4]...)
	b.Value(`document.querySelector(".chips li").id = "stale"`)
	b.TabTo("#any", "running shoes\r")
	b.Shows("#stale")
	b.Shows(".chips a", closestFirst[:4]...)

	b.Follow("#audience?all=shoes")
	b.Shows(".chips a", "shoes")
	// The only match has "opt" only as a part of a word, so it may mean something else.
	b.TabTo("#none", "out-opt\r")
	b.Shows(".chips a", "shoes", "out-opt")
	b.Press("#none", "out opted\r")
	b.Shows(".chips a", "shoes", "out-opt", "consent:opted-out")

	b.Follow("#segments/shoes%20intent")
	b.Sees("Did you mean intent:running-shoes?")
	b.Follow("#audiences")
	b.Sees("2 saved audiences")
	b.TabTo("#search", "shoes running")
	b.Shows("tbody a", "spring")
}

func TestConsolePutsWholeWordsFirst(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	sized(map[string]int{"gender:female": 5, "gender:male": 1, "mail 123": 4, "email:12": 3, "mail:12": 2}).post(t, n)
	askSaved(t, n, "PUT", "female", `{"q":"gender:female"}`, 201, "")
	askSaved(t, n, "PUT", "male", `{"q":"gender:male"}`, 201, "")
	b := openConsole(t, underPrefix(n))
	for typed, want := range map[string][]string{
		"gender male": {"gender:male", "gender:female"},
		"male":        {"gender:male", "gender:female"},
		"mail 12":     {"mail:12", "mail 123", "email:12"},
	} {
		b.Follow("#segments")
		b.Sees("Download CSV")
		b.TabTo("#search", typed)
		b.Shows("tbody a", want...)
		b.Follow("#audience")
		b.TabTo("#all", typed)
		b.Shows("#all-options:not([aria-busy]) .name", want...)
	}
	b.Follow("#audiences?search=male")
	b.Shows("tbody a", "male", "female")
	b.Press("#search", "mael")
	b.Sees("No saved audience contains all that you typed")
	b.Follow("#segments?search=mael")
	b.Sees("No title contains all that you typed")
	b.Look("no-match")
}

func TestConsoleSearchesThousandsOfSegments(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{Cluster: map[string]string{"segments_max": "20000"}})
	// Each of the two words is in thousands of larger segments, so the match is in no first reply.
	sizes := map[string]int{"red:shoes": 1}
	for i := range 2500 {
		sizes[fmt.Sprintf("shop:red-%d", i)], sizes[fmt.Sprintf("shop:shoes-%d", i)] = 2, 2
	}
	sized(sizes).post(t, n)
	b := openConsole(t, underPrefix(n))
	b.TabTo("#search", "shoes red")
	b.Sees("1 of 5,001 segments")
	b.Shows("tbody a", "red:shoes")
	b.Press("#search", "red shop")
	b.Sees("2,500 of 5,001 segments")
	b.TabTo("#next", "\r")
	b.Sees("Page 2 of 50")
	b.Until(`document.querySelectorAll("tbody tr").length === 50`)
	b.Follow("#audience")
	b.TabTo("#all", "shoes red\r")
	b.Shows(".chips a", "red:shoes")

	sizes = map[string]int{}
	for i := range 10_001 {
		sizes[fmt.Sprintf("item:number-%d", i)] = 1
	}
	sized(sizes).post(t, n)
	b.Follow("#segments?search=item:number")
	b.Sees("10,001 of 15,002 segments")
	b.Sees("only the titles that contain exactly what you typed")
}
