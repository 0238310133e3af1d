package source_test

import (
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"headcount/tools/source"
)

var oddName = regexp.MustCompile(`^its \w+ (looks like a list|has something around it)`)

// read returns ID@segment of each membership of a file, "refused" for the others, and the error that ends it. It shows how
// fields are cut, so a name with commas or quotes counts as read.
func read(t *testing.T, f *source.File) (got []string, err error) {
	err = f.Read(t.Context(), "", func(found source.Found) error {
		if got = append(got, found.ID+"@"+found.Segment); found.Problem != "" && !oddName.MatchString(found.Problem) {
			got[len(got)-1] = "refused"
		}
		return nil
	})
	return got, err
}

func headless(text string, header ...string) *source.File {
	f := file(source.AnyFormat, text, time.UTC)
	f.Header, f.Expiry = header, end
	return f
}

func TestRowsTellWhatTheirBackslashesMean(t *testing.T) {
	filler := strings.Repeat("u0,a,x\n", 10_000) // more than the head
	for name, c := range map[string]struct{ text, want, stops string }{
		"one backslash":                {`CORP\anna,a,x` + "\n" + `CORP\tom,a,x`, `CORP\anna@a CORP\tom@a`, ""},
		"one explains two":             {`\\host,a,x` + "\n" + `CORP\anna,a,x`, `\\host@a CORP\anna@a`, ""},
		"one at the end of a field":    {`u1,a\,x` + "\n" + `u2,"b\",C:\` + "\nu3,c,x", `u1@a\ u2@b\ u3@c`, ""},
		"a later row explains":         {`C\\1,a,x` + "\n" + `u2,a\,b,x`, `C\1@a u2@a,b`, ""},
		"an unread column explains":    {`"C\\1","a","5\" x"`, `C\1@a`, ""},
		"Spark leaves bare fields":     {`C\anna,"a\"\\",x` + "\n" + `\\host,a,x`, `C\anna@a"\ \\host@a`, ""},
		"Snowflake leaves quoted ones": {`"C\anna",a\,b,x` + "\n" + `"\\host",a,x`, `C\anna@a,b \\host@a`, ""},
		"an escaped line end":          {"u1,a\\,b,x\nu2,a,x\\\ny\nu3,a,x", "u1@a,b u2@a u3@a", ""},
		"one that may end a row":       {"u1,a,x\\\ny\n", "", "line 1"},
		"JSON in an unread column":     {`u1,a,"{""p"":""c:\\x\""""}"` + "\n" + `u2,a,\\`, "u1@a u2@a", ""},
		"NULL":                         {`u1,\N,x` + "\n" + `u2,a\,b,\N` + "\n" + `u3,\\N,x`, "refused u2@a,b refused", ""},
		"no clue":                      {"u1,a,x\n" + `C\\1,a,x`, "u1@a", "line 2 may mean `C\\\\1` or `C\\1`"},
		"a clue for quoted fields":     {`u1,"5\" x",x` + "\n" + `C\\1,a,x`, `u1@5" x`, "line 2"},
		"clues that disagree":          {`u1,a\,b,x` + "\n" + `CORP\anna,a,x`, "u1@a,b", "line 2"},
		"a clue beyond the head":       {filler + `u1,a\,b,x` + "\n" + `C\\1,a,x`, `u1@a,b C\1@a`, ""},
	} {
		got, err := read(t, headless(c.text, "id", "segment", "other"))
		got = slices.DeleteFunc(got, func(m string) bool { return m == "u0@a" })
		if strings.Join(got, " ") != c.want || (err == nil) != (c.stops == "") ||
			err != nil && !(strings.Contains(err.Error(), c.stops) && strings.Contains(err.Error(), "--escapes")) {
			t.Errorf("%s: %q, %v; want %s, %q", name, got, err, c.want, c.stops)
		}
	}
}

// writers write a field as their programs do by default.
var writers = map[source.Escapes]func(string) string{
	source.NoEscapes: func(s string) string {
		if !strings.ContainsAny(s, "\",\n") {
			return s
		}
		return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
	},
	source.MySQLEscapes: func(s string) string {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", "\\\n").Replace(s) + `"`
	},
	source.SparkEscapes: func(s string) string {
		if !strings.ContainsAny(s, "\",\n") {
			return s
		}
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
	},
	source.SnowflakeEscapes: func(s string) string {
		return strings.NewReplacer(`\`, `\\`, `,`, `\,`, "\n", "\\\n").Replace(s)
	},
}

// With --escapes, a file is read as it was written. Without, it is read so or the import stops.
func TestEscapesAreNeverMisread(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	draw := func(alphabet ...string) string {
		text := "x"
		for range random.IntN(4) {
			text += alphabet[random.IntN(len(alphabet))]
		}
		return text
	}
	for escapes, write := range writers {
		letters := []string{"a", "t", "é", `\`, ",", `"`}
		if escapes == source.SnowflakeEscapes {
			letters = letters[:5]
		}
		detected := 0
		for range 300 {
			text, want := "id,note,segment\n", []string{}
			for range 1 + random.IntN(6) {
				id, segment := draw(letters...), draw(letters...)
				text += write(id) + "," + write(draw(append(letters[:len(letters):len(letters)], "\n")...)) + "," + write(segment) + "\n"
				want = append(want, id+"@"+segment)
			}
			f := headless("")
			f.From, f.Escapes = iotest.OneByteReader(strings.NewReader(text)), escapes
			if got, err := read(t, f); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%q as %s: %q, %v; want %q", text, escapes, got, err, want)
			}
			got, err := read(t, headless(text))
			if err == nil {
				detected++
			} else if strings.Contains(err.Error(), "--escapes") {
				want = want[:min(len(got), len(want))]
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%q of %s: %q, %v; want %q", text, escapes, got, err, want)
			}
		}
		if detected < 150 {
			t.Errorf("%s is detected in %d of 300 files", escapes, detected)
		}
	}
}

// A table that encoding/csv reads is read alike, and no other makes the reader panic.
func FuzzCSV(f *testing.F) {
	for _, seed := range []string{"a,b\r\n\r\n\"c,\"\"\",d\n", `a\,b,"c\"",d\`, "\"a\nb\",c", "a,\"b\"c\n\"", "a\\\n\"b\\"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = read(t, headless(text, "id", "segment")) // any error is as good as another
		_, _ = read(t, headless("id,segment,other\n"+text))
		reader := csv.NewReader(strings.NewReader(text))
		reader.FieldsPerRecord = 2
		rows, err := reader.ReadAll()
		var want []string
		for _, row := range rows {
			if strings.TrimSpace(row[0]) == "" || strings.TrimSpace(row[1]) == "" || strings.ContainsAny(row[0]+row[1], "\r\n\x00'") || strings.TrimSpace(row[0]) == "id" {
				return // these have rules of their own
			}
			want = append(want, row[0]+"@"+row[1])
		}
		table := headless("id,segment\n" + text)
		table.Format, table.Escapes, table.Verbatim = source.CSV, source.NoEscapes, true
		if got, failed := read(t, table); err == nil && len(text) < 1<<20 && (failed != nil || !slices.Equal(got, want)) {
			t.Fatalf("%q: %q, %v; want %q", text, got, failed, want)
		}
	})
}

func TestAMisplacedQuoteMattersWhereItIsRead(t *testing.T) {
	got, err := read(t, headless(`u1,a,55" TV`+"\n"+`u2,a,"55" TV`+"\n"+`u3,55" TV,x`+"\n"+`u4,"55" TV,x`+"\n"+`u5,a,"b "c", d"`+"\n"+`u6,a,"x`, "id", "segment", "other"))
	if want := "u1@a u2@a refused refused refused refused"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("%q, %v; want %s", got, err, want)
	}
}

func TestTheDelimiterOfAFileWithoutAHeader(t *testing.T) {
	const tie = "[] the first line fits --header with both the delimiter ',' and the delimiter %q: say which it is with --delimiter"
	for text, want := range map[string]string{
		"1\t5,6\n2\t7,8\n":      "[1@5,6 2@7,8] <nil>",
		"u1,\tsports\n":         fmt.Sprintf(tie, '\t'),
		"1,New York\n":          "[1@New York] <nil>",
		"auth0|1,a\n":           fmt.Sprintf(tie, '|'),
		"auth0|1,a\n2,b\n":      "[auth0|1@a 2@b] <nil>",
		"\"1\";\"a,b\"\n":       "[1@a,b] <nil>",
		"1,a\n2\t3,b\n4,c\n":    "[1@a 2\t3@b 4@c] <nil>",
		"1;5,6\n2;5\n3;5,6,7\n": fmt.Sprintf(tie, ';'),
	} {
		if got, err := read(t, headless(text, "id", "segment")); fmt.Sprint(got, " ", err) != want {
			t.Errorf("%q: %q, %v; want %s", text, got, err, want)
		}
	}
}
