package source_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/tools/source"
)

func TestCellsAreSplitIntoTitles(t *testing.T) {
	for _, c := range []struct{ separators, cell, want string }{
		{"|", "a | b||c, d|", "a/b/c, d"},
		{", ", "New York, Rome", "New York/Rome"},
		{" ", "a  b", "a/b"},
		{"·", "a·é", "a/é"},
		{",", `"a,b", "c""d",e'f`, `a,b/c"d/e'f`},
		{"|", `{a,"b \"c\", d"}`, `a/b "c", d`},
		{"|", `['a', "b's"]`, "a/b's"},
		{",", `["\u00e9","NULL"]`, "é/NULL"},
		{",", `[EU],[US]`, "[EU]/[US]"},
		{",", "[]", ""},
		{",", "NULL", ""},
		{",", `['a\\b', 'c\'d']`, `a\b/c'd`},
		{",", `['New\xa0York']`, "refused"},
		{",", "#REF!", "refused"},
		{"/", "#N/A", "refused"},
		{",", "{a,NULL}", "refused"},
		{",", `["\ud800"]`, "refused"},
		{",", `"a"b,c`, "refused"},
		{",", `a,"b`, "refused"},
		{",", "a,..", "refused"},
	} {
		f := headless("u1,\""+strings.ReplaceAll(c.cell, `"`, `""`)+`"`, "id", "segment")
		f.Separators, f.Escapes = c.separators, source.NoEscapes
		if got, err := read(t, f); err != nil || strings.ReplaceAll(strings.Join(got, "/"), "u1@", "") != c.want {
			t.Errorf("%s by %q: %q, %v; want %s", c.cell, c.separators, got, err, c.want)
		}
	}
}

// An import may end after any membership, and goes on from its mark.
func TestResumingLosesNoSegmentOfARecord(t *testing.T) {
	const text = `{"ID":"u1","segments":["a","b","c"]}` + "\n" + `{"ID":"u2","segments":[]}` + "\n" +
		`{"ID":"u3","segment":"a"}` + "\n" + `{"ID":"u4","segments":["a","b"]}`
	all := readAll(t, headless(text), "")
	for i, last := range all {
		rest := readAll(t, headless(text), last.Mark)
		if missing := all[i+1:]; len(all) != 6 || len(rest) < len(missing) || len(rest) > len(missing)+2 || !slices.Equal(rest, all[len(all)-len(rest):]) {
			t.Errorf("after %+v: %+v", last, rest)
		}
	}
}

func TestUnitsAndTheCapOfExpiries(t *testing.T) {
	const capped = end + 1000
	for _, c := range []struct {
		unit    time.Duration
		cell    string
		want    client.UnixSeconds
		problem string
	}{
		{time.Millisecond, "1829999999001", end, ""},
		{time.Millisecond, "1830000000000.0", end, ""},
		{time.Microsecond, "1830000000000000", end, ""},
		{time.Nanosecond, "1829999999000000001", end, ""},
		{time.Millisecond, "2027-12-28 13:20", end, ""},
		{time.Millisecond, "1830000000", 0, "--expiry-unit"},
		{time.Millisecond, "1830000000000000", 0, "--expiry-unit"},
		{time.Millisecond, "7", 0, "--expiry-unit"},
		{time.Millisecond, "253402300799999", capped, ""},
		{time.Millisecond, "9223372036854775807", capped, ""},
		{0, "1830000000000", 0, "--expiry-unit ms"}, // the cap must not hide it
		{0, "9999-12-31 23:59:59.999999-08", capped, ""},
		{0, "Infinity", capped, ""},
		{0, "1830001001", capped, ""},
	} {
		f := headless("u1,a,"+c.cell, "id", "segment", "expiry")
		f.ExpiryUnit, f.ExpiryMax = c.unit, capped
		if got := readAll(t, f, "")[0]; got.Expiry != c.want || !strings.Contains(got.Problem, c.problem) {
			t.Errorf("%s in %s: %+v", c.cell, c.unit, got)
		}
	}
}

func TestAYearOfTwoDigitsIsNamed(t *testing.T) {
	for _, cell := range []string{"6/15/27", "15-Jun-27", "06.07.27 10:00"} {
		got := readAll(t, headless("u1,a,"+cell, "id", "segment", "expiry"), "")[0]
		if !strings.Contains(got.Problem, "a year of two digits") {
			t.Errorf("%s: %+v", cell, got)
		}
	}
}

func TestWhatMeansNever(t *testing.T) {
	for cells, want := range map[string]bool{
		"never,": true, "Infinity,": true, "9223372036854775807,": true, "253402300799,": true, ",never": true, ",inf": true,
		"9999-12-31,": true, "9999-12-31 00:00+14,": true, "9999-12-31 23:59:59.999999,": true, "9999-12-31 23:59:59-08,": true,
		"-infinity,": false, "2999-12-31,": false, "59960-05-01,": false, "1830000000000,": false, ",253402300799": false, ",-1": false, "1830000000,never": false,
	} {
		got := readAll(t, headless("u1,a,"+cells, "id", "segment", "expiry", "expires_in"), "")[0]
		if (got.Expiry == client.Never && got.Problem == "") != want {
			t.Errorf("%s: %+v", cells, got)
		}
	}
}

func TestAFieldThatIsNamedMustBeInSomeRecord(t *testing.T) {
	without := `{"id":"u1","segment":"a","more":"` + strings.Repeat("x", 1<<18) + `"}` + "\n"
	const with = `{"id":"u2","segment":"a","until":1830000000}`
	for name, c := range map[string]struct {
		before int
		last   string
		pipe   bool
		stops  string
	}{
		"late in a file":  {70, with, false, ""},
		"soon in a pipe":  {2, with, true, ""},
		"late in a pipe":  {70, with, true, `no field "until" in the first 16 MiB`},
		"never in a file": {2, "", false, `no field "until" in any record`},
		"never in a pipe": {2, "", true, `no field "until" in any record`},
		"no records":      {0, "", false, ""},
	} {
		f := file(source.JSON, strings.Repeat(without, c.before)+c.last, time.UTC)
		if f.Columns = []string{"id", "segment", "until"}; c.pipe {
			f.From = io.MultiReader(f.From)
		}
		got, err := read(t, f)
		if c.stops != "" && (len(got) > 0 || !strings.Contains(fmt.Sprint(err), c.stops)) || c.stops == "" && (err != nil || len(got) != c.before+min(len(c.last), 1)) {
			t.Errorf("%s: %d records, %v", name, len(got), err)
		}
	}
}

// Spark leaves out fields that are null, so one part file may lack what the others have.
func TestALaterFileMayLackAFieldThatIsNamed(t *testing.T) {
	const without, with = `{"id":"u1","segment":"a"}`, `{"id":"u1","segment":"a","until":1830000000}`
	for mark, first := range map[string]string{"": with, "1": without} {
		notes := new(source.Notes)
		part := func(text string) *source.File {
			f := headless(text)
			f.Columns, f.Notes = []string{"id", "segment", "until"}, notes
			return f
		}
		readAll(t, part(first), mark)
		if got := readAll(t, part(without), ""); len(got) != 1 || got[0].Problem != "" {
			t.Errorf("after mark %q: %+v", mark, got)
		}
		if got, err := read(t, part(strings.Replace(with, "until", "Until", 1))); !strings.Contains(fmt.Sprint(err), `"Until" in place of "until"`) {
			t.Errorf("another spelling after mark %q: %+v, %v", mark, got, err)
		}
	}
}

func TestNotesAreGivenOnceForAllFiles(t *testing.T) {
	notes := new(source.Notes)
	var said []string
	for _, text := range []string{"id,title\nu1,\"Home, garden\"\nu2,a|b\nu3,a;b\n", "title,id\na|b,u4\n", `{"id":"u5","segments":["a|b"]}`} {
		f := headless(text)
		f.Notes = notes
		for _, found := range readAll(t, f, "") {
			if found.Note != "" {
				said = append(said, found.ID+": "+found.Note)
			}
		}
	}
	want := []string{
		`u1: took "id" for the ID, "title" for the segment`,
		`u5: took "segments" for the segment`,
	}
	if !slices.Equal(said, want) {
		t.Errorf("%q", said)
	}
}
