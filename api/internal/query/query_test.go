package query

import (
	"bytes"
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/internal/listing"
	"headcount/internal/record"
	"headcount/internal/testenv/corpus"
	"headcount/internal/timeparse"
)

// An instant that is read is the one that the text names, and is read again from
// both forms.
func FuzzInstant(f *testing.F) {
	for _, seed := range []string{
		"0", "1796551200", "253402300799", "253402300800", "1796551200000", "007", "-1", "+1", "1e9", "", " ", "1.5",
		"2026-12-06T10:00:00Z", "2026-12-06T10:00:00+01:00", "2026-12-06T10:00:00%2B01:00", "2026-12-06T10:00:00.999999999-23:59",
		"2026-12-06t10:00:00z", "2026-12-06 10:00:00Z", "2026-12-06T10:00:00", "2026-12-06", "2026-02-29T10:00:00Z", "1969-12-31T23:59:59.5Z",
		"1970-01-01T00:00:00+01:00", "9999-12-31T23:59:59-01:00", "2026-12-06T10:00:60Z", "2026-12-06T1:00:00Z", "2026-12-06T10:00:00,5Z", "%", "%30",
	} {
		f.Add(seed)
	}
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, raw string) {
		down, reason := parseInstant("at", []byte(raw), roundDown)
		up, upReason := parseInstant("at", []byte(raw), roundUp)
		if (reason == "") != (upReason == "") {
			t.Fatalf("%q: %q and %q", raw, reason, upReason)
		}
		if reason != "" {
			if !strings.HasPrefix(reason, "at ") || down != 0 || up != 0 {
				t.Fatalf("%q: %d, %q", raw, down, reason)
			}
			return
		}
		if down < 0 || up > timeparse.Max || up < down || up > down+1 {
			t.Fatalf("%q: %d and %d", raw, down, up)
		}
		text, err := url.PathUnescape(raw)
		if err != nil {
			t.Fatalf("%q is read as %d: %v", raw, down, err)
		}
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && (n != down || n != up) {
			t.Fatalf("%q: %d and %d", raw, down, up)
		} else if err != nil {
			want, err := time.Parse(time.RFC3339, text)
			if err == nil && (want.Unix() != down || down < timeparse.Max && (want.Nanosecond() > 0) != (up > down)) {
				t.Fatalf("%q: %d and %d, want %v, %v", raw, down, up, want, err)
			}
		}
		for _, again := range []string{strconv.FormatInt(down, 10), time.Unix(down, 0).UTC().Format(time.RFC3339)} {
			if got, reason := parseInstant("at", []byte(again), roundUp); got != down && !strings.Contains(reason, "is in the year") {
				t.Fatalf("%q is %d, and %q is %d, %s", raw, down, again, got, reason)
			}
		}
	})
}

// No query is too odd: it is refused with a reason, or what it asks for is in bounds.
func FuzzQuery(f *testing.F) {
	for _, seed := range []string{
		"", "&", "&&", "=", "titles=a,b", "titles=a&titles=b%2C,c+d", "titles=%", "titles=,", "at=1&at=2", "at=2026-12-06T10:00:00+01:00&limit=3",
		"until=9&step=1h", "from=1&to=2&consistency=linearizable", "titles=a,b,c,d,e,f,g,h,i", "consistency=local&limit=0", "x=1", "at", "%61t=1",
		"q=a+OR+%22b%22", "prefix=&after=%ff", "segment=a&segment=b+c&wait=30s",
		"search=%C3%89+x&sort=match&order=desc&offset=7&limit=9&figures=false", "format=csv&sort=change&limit=5000",
	} {
		f.Add(seed)
	}
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, query string) {
		for _, known := range []Params{0, Read | Limit | At | Page, Read | Listing, Read | Titles, Read | Until | Step, Any - 1} {
			for _, exists := range []bool{false, true} {
				var a Asked
				if a.Parse(known, []byte(query)) == "" && a.DecodeTitles(func([]byte) bool { return exists }) == "" {
					checkAsked(t, known, a)
				}
			}
		}
	})
}

func checkAsked(t *testing.T, known Params, a Asked) {
	t.Helper()
	for _, at := range []int64{a.At, a.until, a.From, a.To} {
		if at < 0 || at > timeparse.Max {
			t.Fatalf("%+v", a)
		}
	}
	if a.given&^known != 0 || a.Limit < 0 || a.Limit > limitMax || a.step < 0 || len(a.Titles) > overlapTitlesMax {
		t.Fatalf("%b: %+v", known, a)
	}
	if q, reason := a.Listing("", timeparse.Max); reason == "" {
		_, known := listing.Natural(q.Order.Key)
		if !known || q.Offset < 0 || q.Offset > listingAll || q.Limit < 1 || q.Detail == listing.Trends && q.Limit > listing.TrendRowsMax {
			t.Fatalf("%+v", q)
		}
	}
	for i, title := range a.Titles {
		if record.CheckName(title) != "" || slices.ContainsFunc(a.Titles[:i], func(other []byte) bool { return bytes.Equal(title, other) }) {
			t.Fatalf("%q", a.Titles)
		}
	}
}

// Any titles, written as a client does, are read as they were, in both forms.
func FuzzTitles(f *testing.F) {
	f.Add("a", "b", "c")
	f.Add("New York", "a,b", "1+1=2&c")
	f.Add("100%", "é", "%2C")
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, first, second, third string) {
		titles := []string{first, second, third}
		slices.Sort(titles)
		if titles = slices.Compact(titles); len(titles) < 2 {
			t.Skip()
		}
		var escaped []string
		for _, title := range titles {
			if record.CheckName([]byte(title)) != "" {
				t.Skip()
			}
			escaped = append(escaped, url.QueryEscape(title))
		}
		for _, query := range []string{"titles=" + strings.Join(escaped, ","), url.Values{"titles": titles}.Encode()} {
			var a Asked
			if reason := cmp.Or(a.Parse(Titles, []byte(query)), a.DecodeTitles(func([]byte) bool { return false })); reason != "" {
				t.Fatalf("%q: %s", query, reason)
			}
			for i, title := range titles {
				if i >= len(a.Titles) || string(a.Titles[i]) != title {
					t.Fatalf("%q is read as %q", query, a.Titles)
				}
			}
		}
	})
}
