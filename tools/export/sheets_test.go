package export

import (
	"encoding/csv"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/internal/csvsafe"
	"headcount/tools/source"
)

// wantImported reads a file in which each segment repeats its ID.
func wantImported(t *testing.T, file string, verbatim bool, want ...string) {
	t.Helper()
	var got []string
	from := source.File{From: strings.NewReader(file), Values: source.Values{Verbatim: verbatim}, Notes: new(source.Notes)}
	err := from.Read(t.Context(), "", func(f source.Found) error {
		if got = append(got, f.ID); f.Problem != "" || f.Segment != f.ID {
			t.Errorf("%+v", f)
		}
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v: got %q, want %q", err, got, want)
	}
}

func TestNamesSurviveASpreadsheet(t *testing.T) {
	converted := []string{
		"=1+1", "+49123", "-5", "@home", "007", "17.0", "1e5", "123456789012345678", "1,000", "1,5", "1.234,5", "50%",
		"$5", "(5)", "5-", "1/2", "1-2", "12:30", "2027-01-05", "2027-01-05T10:00:00", "1/2/2027", "MARCH1", "Sep-26", "true",
		"TRUE", "False", " 12", "12 ", " =1+1", "'q'", "1 1/2", "#N/A", "1e999", "12.5.1", "0x1F", "1.",
		"€5", "12e3456", "1.2.3.4", "'90s", "90s", "'", "''", "'=1",
	}
	names := append([]string{
		"a;=1+1", "a,b", "a\"b", "München", "日本", "sports", "Mon 5 Jan", "u;1",
	}, converted...)
	var exported, saved strings.Builder
	lines, err := newLines(&exported, "spreadsheet")
	for _, name := range names {
		err = errors.Join(err, lines.write(row(name, name)))
		if strings.Contains(exported.String(), `"'`+name+`",`) != slices.Contains(converted, name) {
			t.Errorf("the apostrophe of %q is wrong", name)
		}
	}
	wantImported(t, exported.String(), true, names...)
	wantImported(t, exported.String()+exported.String(), true, slices.Repeat(names, 2)...)

	// A spreadsheet saves neither needless quotes nor the byte order mark.
	cells, unread := csv.NewReader(strings.NewReader(strings.TrimPrefix(exported.String(), "\ufeff"))).ReadAll()
	if err := errors.Join(err, unread, csv.NewWriter(&saved).WriteAll(cells)); err != nil {
		t.Fatal(err)
	}
	wantImported(t, saved.String(), true, names...)
}

func TestAPlainExportHasNoFormulaAndIsReadBack(t *testing.T) {
	pieces := []string{"=", "+", "-", "@", "'", "'", "0", "7", "e", ".", "SUM(1)", "NaN", "é", " ", ",", ";", `"`, "|", `\`, "/"}
	random := rand.New(rand.NewPCG(1, 1))
	var exported strings.Builder
	lines, err := newLines(&exported, "csv")
	var names []string
	for len(names) < 5000 {
		name := ""
		for range 1 + random.IntN(5) {
			name += pieces[random.IntN(len(pieces))]
		}
		if strings.Trim(name, ". ") != "" { // no record has such a name
			names, err = append(names, name), errors.Join(err, lines.write(row(name, name)))
		}
	}
	rows, unread := csv.NewReader(strings.NewReader(exported.String())).ReadAll()
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	for _, cell := range slices.Concat(rows...) {
		if strings.ContainsAny(cell[:1], "=@") || strings.ContainsAny(cell[:1], "+-") && strings.ContainsAny(cell, "(|") {
			t.Errorf("a spreadsheet would run %s", cell)
		}
	}
	wantImported(t, exported.String(), true, names...)

	// A download has one column, so nothing but its quotes tells a separator from a part of the ID.
	for _, id := range names[:300] {
		var got []string
		from := source.File{From: strings.NewReader("id\n" + string(csvsafe.AppendPlain(nil, id)) + "\n"), Values: source.Values{Verbatim: true, Segment: "news", Expiry: 1830000000}}
		err := from.Read(t.Context(), "", func(f source.Found) error {
			got = append(got, f.ID+f.Problem)
			return nil
		})
		if err != nil || !slices.Equal(got, []string{id}) {
			t.Errorf("the ID %q is read as %q: %v", id, got, err)
		}
	}
}

func TestExportsOfEarlierReleasesKeepTheirNames(t *testing.T) {
	var file strings.Builder
	file.WriteString("id,segment,expired_segment\n")
	for _, cell := range []string{"'90s", "'q'", "''a", "'7", "'", "1/2", "'=1", "''=1", "'007", "'NaN"} {
		file.WriteString(cell + "," + cell + ",1830000000\n")
	}
	for _, begin := range []string{"", "\ufeff"} {
		wantImported(t, begin+file.String(), true, "'90s", "'q'", "''a", "'7", "'", "1/2", "=1", "'=1", "007", "NaN")
	}
}
