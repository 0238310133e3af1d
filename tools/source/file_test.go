package source_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"headcount/client"
	"headcount/internal/timeparse"
	"headcount/tools/source"
)

const end = 1830000000 // 2027-12-28T13:20:00Z

// utf16With writes a text as UTF-16 with a byte order mark.
func utf16With(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func gzipped(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // the level is valid
	_, _ = w.Write([]byte(text))                          // into memory
	_ = w.Close()
	return b.String()
}

// A file from each of the usual programs has a user u1 in sports, and some have зоя too.
func TestFilesAreReadAsProgramsWriteThem(t *testing.T) {
	const head = "id,segment,expired_segment\n"
	for name, text := range map[string]string{
		"the product's own":          head + "u1,sports,1830000000\n",
		"Excel's Unicode text":       utf16With(binary.LittleEndian, "id\tsegment\texpired_segment\r\nu1\tsports\t1830000000\r\nзоя\tsports\t1830000000\r\n"),
		"big-endian UTF-16":          utf16With(binary.BigEndian, head+"u1,sports,1830000000\nзоя,sports,1830000000"),
		"Excel where commas are dec": "\ufeffid;segment;expired_segment\r\nu1;sports;1830000000\r\n",
		"Excel's hint":               "sep=;\r\nid;segment;expired_segment\r\nu1;sports;1830000000\r\n",
		"an old Mac":                 "id,segment,expired_segment\ru1,sports,1830000000\rзоя,sports,1830000000\r",
		"converted twice":            "id,segment,expired_segment\r\r\nu1,sports,1830000000\r\r\n",
		"gzip":                       gzipped(head + "u1,sports,1830000000\n"),
		"gzip of UTF-16":             gzipped(utf16With(binary.LittleEndian, head+"u1,sports,1830000000\n")),
		"pandas with an index":       ",id,segment,expired_segment\n0,u1,sports,1830000000.0\n1,зоя,sports,1830000000.0\n",
		"pandas' instants":           head + "u1,sports,2027-12-28 13:20:00+00:00\n",
		"a report":                   "Sports report\n\n,,\nexported,2027-12-01,\nID,Segment,Expires at\nu1,sports,2027-12-28 13:20\n,,\n",
		"its columns elsewhere":      "expiresAt,e-mails,USER_ID,Title\n1830000000,2,u1,sports\n",
		"the API's names":            "ID,segment,expiredSegment\nu1,sports,1830000000\n",
		"empty columns":              "id,segment,expired_segment,,\nu1,sports,1830000000,,\nзоя,sports,1830000000\n",
		"separators behind":          head + "u1,sports,1830000000,,\n",
		"spaces before quotes":       "id, segment, expired_segment\n\"u1\", \"sports\", 1830000000\n",
		"two files in one":           head + "u1,sports,1830000000\n" + head + "зоя,sports,1830000000\n",
		"psql --csv":                 head + "u1,sports,2027-12-28 15:20:00+02\n",
		"a lifetime too":             "id,segment,expires_at,expires_in\nu1,sports,1830000000,30 days or so\n",
		"bars":                       "id|segment|expired_segment\nu1|sports|1830000000\n",
		"a shell":                    "id segment expires\nu1 sports 1830000000\n",
		"a JSON array":               "[\n {\n  \"ID\": \"u1\",\n  \"segment\": \"sports\",\n  \"expiredSegment\": 1830000000\n },\n {\"ID\": \"зоя\", \"segment\": \"sports\", \"expiredSegment\": \"2027-12-28T13:20:00Z\"}\n]\n",
		"a JSON array in a line":     `[{"user_id":"u1","segment":"sports","expires_at":1830000000}]`,
		"jq":                         "{\n  \"ID\": \"u1\",\n  \"segment\": \"sports\",\n  \"expiredSegment\": 1830000000\n}\n{\n  \"ID\": \"зоя\",\n  \"segment\": \"sports\",\n  \"expiredSegment\": 1830000000\n}\n",
		"an old Mac's NDJSON":        "{\"ID\":\"u1\",\"segment\":\"sports\",\"expiredSegment\":1830000000}\r{\"ID\":\"зоя\",\"segment\":\"sports\",\"expiredSegment\":1830000000}\r",
		"Fluent Bit":                 `{"date":1799999999.25,"ID":"u1","segment":"sports","expiredSegment":1830000000}` + "\n",
	} {
		got := readAll(t, file(source.AnyFormat, text, time.UTC), "")
		want := []client.Membership{{ID: "u1", Segment: "sports", Expiry: end}, {ID: "зоя", Segment: "sports", Expiry: end}}
		if len(got) == 0 || len(got) > 2 || strings.Contains(text, "зоя") && len(got) == 1 {
			t.Errorf("%s: %+v", name, got)
			continue
		}
		for i, found := range got {
			if found.Membership != want[i] || found.Problem != "" {
				t.Errorf("%s: %+v", name, found)
			}
		}
	}
}

// What a user says about a file decides what the file leaves open.
func TestOptionsSayWhatAFileDoesNot(t *testing.T) {
	expires := func(f *source.File) { f.Segment, f.Expiry = "vip", end }
	for name, test := range map[string]struct {
		text string
		say  func(*source.File)
		want string // ID@segment
	}{
		"one column of IDs":          {"distinct_id\nu1\nu2\nu2\n", expires, "u1@vip u2@vip u2@vip"},
		"Redis' members":             {"u1\nu2\n", func(f *source.File) { expires(f); f.Header = []string{"id"} }, "u1@vip u2@vip"},
		"segments beside the option": {"email,segments\nu1,x\n", expires, "u1@vip"},
		"an audience's export":       {"id,expired_segment\n" + `\\host,1830000000`, expires, `\\host@vip`},
		"no header":                  {"u1;sports;1830000000\n", func(f *source.File) { f.Header = []string{"id", "segment", "expiry"} }, "u1@sports"},
		"no header, all columns":     {"7,u1,sports,1830000000\n", func(f *source.File) { f.Header = []string{"", "id", "segment", "expiry"} }, "u1@sports"},
		"a column of another name":   {"id,login,segment,expiry\n7,u1,sports,1830000000\n", func(f *source.File) { f.Columns = []string{"login"} }, "u1@sports"},
		"a column that is left out":  {"id,title\nu1,Dr.\n", func(f *source.File) { expires(f); f.Columns = []string{"", "-"} }, "u1@vip"},
		"the day first":              {"id,segment,expiry\nu1,sports,28/12/2027 13:20\n", func(f *source.File) { f.Instants.Order = timeparse.DayFirst }, "u1@sports"},
		"the month first":            {"id,segment,expiry\nu1,sports,12/28/2027 13:20\n", func(f *source.File) { f.Instants.Order = timeparse.MonthFirst }, "u1@sports"},
		"e-mail addresses":           {"Email,segment,expiry\nAnna@Example.org,Sports,1830000000\n", func(f *source.File) { f.LowerCase = true }, "anna@example.org@Sports"},
		"some without an expiry":     {"id,segment,expiry\nu1,a,\nu2,a,NULL\nu3,a,NaT\nu4,a,1830000000\n", func(f *source.File) { f.Expiry = end }, "u1@a u2@a u3@a u4@a"},
		"IDs that are JSON strings":  {`{"id":"1E+10","segment":"None","expiry":1830000000}` + "\n" + `{"id":17,"segment":"a","expiry":1830000000}`, func(*source.File) {}, "1E+10@None 17@a"},
		"the same in JSON":           {`{"id":"u1","segment":"a","expiry":null}`, func(f *source.File) { f.Expiry = end }, "u1@a"},
		"IDs that look rounded":      {"id,segment,expiry\n1E+10,a,1830000000\n2.0, a ,1830000000\n", func(f *source.File) { f.Verbatim = true }, "1E+10@a 2.0@ a "},
		"COPY's text":                {"CORP\\\\anna\tsports\t1830000000\nзоя\ta\\tb\t2027-12-28 13:20:00+00\n\\.\n", func(f *source.File) { f.Format, f.Header = source.Copy, source.DefaultColumns }, "CORP\\anna@sports зоя@a\tb"},
	} {
		f := file(source.AnyFormat, test.text, time.UTC)
		test.say(f)
		var got []string
		for _, found := range readAll(t, f, "") {
			got = append(got, found.ID+"@"+found.Segment)
			if found.Problem != "" || found.Expiry != end {
				t.Errorf("%s: %+v", name, found)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

// Where a file may mean two things, nothing of it is written: the message says where, what and why.
func TestAFileThatMayMeanTwoThingsStopsAnImport(t *testing.T) {
	const head = "id,segment,expired_segment\n"
	for text, want := range map[string][]string{
		"u1,sports,1830000000\nu2,sports,1830000000\n":       {"line 1 is data", "--header"},
		"u1,sports\nu2,sports\n":                             {"no column for the ID", "--header", "line 1"},
		"id,id,segment,expired_segment\n7,u7,a,1830000000\n": {"line 1", `"id"`, "twice"},
		"id,user_id,segment,expires\n7,u7,a,1830000000\n":    {"line 1", `"id"`, `"user_id"`, "--columns"},
		"u0,a,1830000000\n" + head + "u1,a,1830000000\n":     {"line 1", "may be data"},
		head + "9.91214E+15,a,1830000000\n":                  {"line 2", "9.91214E+15", "rounded"},
		head + "u1,a,1830000000\n17.0,a,1830000000\n":        {"line 3", "17.0", "decimal"},
		`{"id":17.0,"segment":"a","expiry":1830000000}`:      {"line 1", "17.0", "decimal"},
		head + "u1,a,01/02/2028\n":                           {"line 2", "01/02/2028", "the day or the month", "--date-order"},
		head + "u1,a,01.02.2028\n":                           {"line 2", "01.02.2028", "--date-order"},
		"id\tsegment\texpiry\nCORP\\\\anna\ta\t1830000000\n": {"line 2", "CORP", "--from copy"},
		"":                                       {"empty"},
		"PK\x03\x04…":                            {"workbook", "itself"},
		"i\x00d\x00,\x00":                        {"line 1", "UTF-16"},
		gzipped(head + "u1,a,1830000000\n")[:50]: {"gzip", "complete"},
		"[{\"id\":\"u1\",\"segment\":\"a\"},\n{]": {"line 1, or soon after", "malformed"},
		"[{\"id\":\"u1\",\"segment\":\"a\"}\n":    {"line", "incomplete"},
		"[{\"id\":\"u1\",\"segment\":\"a\"}]\n{}": {"line 2", "follows"},
	} {
		err := file(source.AnyFormat, text, time.UTC).Read(t.Context(), "", func(source.Found) error { return nil })
		for _, word := range want {
			if err == nil || !strings.Contains(err.Error(), word) {
				t.Errorf("%q: %v; want %q", text, err, word)
			}
		}
	}
	f := file(source.AnyFormat, head+"u1,a,1830000000\n", time.UTC)
	f.Segment = "b"
	if err := f.Read(t.Context(), "", func(source.Found) error { return nil }); err == nil || !strings.Contains(err.Error(), `"a"`) || !strings.Contains(err.Error(), `"b"`) {
		t.Errorf("two segments for one user: %v", err)
	}
}

// One record that means nothing is refused with its value, and the others are taken.
func TestARecordWithoutMeaningIsRefused(t *testing.T) {
	for record, want := range map[string]string{
		"u1,a,86400":              "86400 is 1970-01-02T00:00:00Z",
		"u1,a,20271228":           "write 2027-12-28",
		"u1,a,46749":              "as dates",
		"u1,a,1.83E+09":           "rounded",
		"u1,a,soon":               `"soon" is not an instant`,
		"u1,a,1830000000000":      "milliseconds",
		"#N/A,a,1830000000":       "its ID is #N/A",
		"NULL,a,1830000000":       "its ID is NULL",
		"u1,\\N,1830000000":       `its segment is \N`,
		",a,1830000000":           "its ID is empty",
		"u1, ,1830000000":         "its segment is empty",
		"u1,a,":                   "no expiry",
		"u1,a,b,1830000000":       "4 fields",
		"u1,a,1830000000,perhaps": "4 fields",
	} {
		got := readAll(t, file(source.CSV, "id,segment,expired_segment\n"+record+"\nu2,a,1830000000\n", time.UTC), "")
		if len(got) != 2 || !strings.Contains(got[0].Problem, want) || got[0].Place != "line 2" || got[1].Problem != "" {
			t.Errorf("%s: %+v, want %q", record, got, want)
		}
	}
}

// What stands around JSON that was copied from a page is refused by itself.
func TestObjectsAreFoundBelowAComment(t *testing.T) {
	got := readAll(t, file(source.AnyFormat, "// exported today\n"+`{"id":"u1","segment":"a","expiry":1830000000}`+"\n", time.UTC), "")
	if len(got) != 2 || !strings.Contains(got[0].Problem, "not a membership") || got[1].ID != "u1" {
		t.Errorf("%+v", got)
	}
}

func TestSpacesAreTrimmedAndCounted(t *testing.T) {
	got := readAll(t, file(source.CSV, "id, segment, expired_segment\nu1, sports ,1830000000\n\u00a0u2\u00a0,sports , 1830000000 \n", time.UTC), "")
	for i, found := range got {
		if found.Membership != (client.Membership{ID: fmt.Sprintf("u%d", i+1), Segment: "sports", Expiry: end}) || found.Trimmed != i+1 {
			t.Errorf("%+v", found)
		}
	}
}

func TestRecordsCanEndMemberships(t *testing.T) {
	for _, text := range []string{
		"id,segment,expiry,remove\nu1,a,,TRUE\nu1,a,1830000000,false\nu1,a,1830000000,\nu1,a,1830000000,maybe\n",
		"id,segment,remove\nu1,a,t\n",
		`{"ID":"u1","segment":"a","remove":true}` + "\n" + `{"ID":"u1","segment":"a","remove":false,"expiredSegment":1830000000}`,
	} {
		for i, found := range readAll(t, file(source.AnyFormat, text, time.UTC), "") {
			if found.Remove != (i == 0) || (found.Problem != "") != (i == 3) {
				t.Errorf("record %d of %q: %+v", i, text, found)
			}
		}
	}
}

func TestTextAboveAnArrayIsNamed(t *testing.T) {
	err := file(source.AnyFormat, "// exported\n[\n {\"ID\": \"u1\"}]", time.UTC).Read(t.Context(), "", nil)
	if err == nil || !strings.Contains(err.Error(), "above a JSON array") {
		t.Error(err)
	}
}
