package timeparse_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"headcount/internal/timeparse"
)

const wanted = 1830000000 // 2027-12-28T13:20:00Z

func TestEveryWayToWriteAnInstantIsRead(t *testing.T) {
	for _, text := range []string{
		"1830000000", "1830000000.0", "1830000000.000", " 1830000000\r\n",
		"2027-12-28T13:20:00Z", "2027-12-28t13:20:00z", "2027-12-28 13:20:00+00:00", "2027-12-28 13:20:00+0000", "2027-12-28 13:20:00+00",
		"2027-12-28 13:20:00 UTC", "2027-12-28 13:20 UTC", "2027-12-28 13:20:00.000 GMT", "2027/12/28 13:20Z",
		"2027-12-28T15:20+02:00", "2027-12-28T15:20:00.000+0200", "2027-12-28 15:20:00 +02", "2027-12-27T21:35-15:45",
		"28 Dec 2027 13:20Z", "28-DEC-2027 13:20:00 +00:00", "28DEC2027 13:20 UTC", "2027-Dec-28 15:20+02", "December 28, 2027 at 1:20 PM UTC",
		"Dec 28 2027 1:20:00.000pm Z", "Tue, 28 Dec 2027 13:20:00 GMT", "Tuesday, December 28th, 2027, 08:20 -0500", "Tue Dec 28 13:20:00 UTC 2027",
	} {
		if at, err := (timeparse.Parser{}).Parse(text); err != nil || at.Unix() != wanted || at.Nanosecond() != 0 {
			t.Errorf("%q is %v, %v", text, at, err)
		}
	}
}

func TestTheCallerSaysWhatATextLeavesOpen(t *testing.T) {
	summer := time.FixedZone("", 2*60*60)
	for text, p := range map[string]timeparse.Parser{
		"2027-12-28T15:20:00": {Zone: summer},
		"2027-12-28 15:20":    {Zone: summer},
		"2027-12-28 13:20Z":   {Zone: summer},
		"28/12/2027 13:20 Z":  {Order: timeparse.DayFirst},
		"28.12.2027 15:20":    {Order: timeparse.DayFirst, Zone: summer},
		"12-28-2027 13:20:00": {Order: timeparse.MonthFirst, Zone: time.UTC},
	} {
		if at, err := p.Parse(text); err != nil || at.Unix() != wanted {
			t.Errorf("%q is %v, %v", text, at, err)
		}
	}
	first, err := timeparse.Parser{Zone: time.UTC, Order: timeparse.DayFirst}.Parse("1/2/2028")
	if err != nil || !first.Equal(time.Date(2028, 2, 1, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("1 February is %v, %v", first, err)
	}
}

func TestWhatIsNoInstantIsRefusedWithWhatToWrite(t *testing.T) {
	for text, want := range map[string]struct {
		kind    error
		message string
	}{
		"":                             {nil, "is empty: write"},
		"tomorrow":                     {nil, `"tomorrow" is not an instant: write Unix seconds such as 1830000000, or 2027-12-28T13:20:00Z`},
		"-1":                           {nil, "not an instant"},
		"1.83E+09":                     {nil, "not an instant"},
		"1.2.3":                        {nil, "not an instant"},
		"86400":                        {timeparse.ErrLength, "86400 is 1970-01-02T00:00:00Z as Unix seconds: write the instant, such as"},
		"86400.0":                      {timeparse.ErrLength, "1970-01-02"},
		"20270105":                     {nil, "20270105 is in the year 1970 as Unix seconds: write 2027-01-05T00:00:00Z"},
		"202712281320":                 {nil, "write 2027-12-28T13:20:00Z"},
		"20271228132000":               {nil, "write 2027-12-28T13:20:00Z"},
		"1830000000000":                {timeparse.ErrUnit, "not milliseconds"},
		"9999999999999999999":          {timeparse.ErrUnit, "not milliseconds"},
		"01/02/2027":                   {timeparse.ErrOrder, "may begin with the day or the month: write the year first"},
		"2027-12-28 13:20":             {timeparse.ErrNoOffset, "has no offset from UTC: write 2027-12-28T13:20:00Z"},
		"2027-12-28":                   {timeparse.ErrNoOffset, "write 2027-12-28T00:00:00Z"},
		"2027-02-29T00:00Z":            {nil, "not an instant"},
		"2027-12-28T13:20+24":          {nil, "not an instant"},
		"1969-12-31T23:59Z":            {nil, "before 1970"},
		"9999-12-31T23:59-01":          {timeparse.ErrLate, "after the year 9999"},
		"28-DEC-27":                    {nil, "not an instant"},
		"28 Decimal 2027 13:20Z":       {nil, "not an instant"},
		"31 Nov 2027 13:20Z":           {nil, "not an instant"},
		"2027-12-28 13:20 PM Z":        {nil, "not an instant"},
		"Tue Dec 28 13:20:00 CET 2027": {nil, "not an instant"},
		"1 Feb 2028":                   {timeparse.ErrNoOffset, "write 2028-02-01T00:00:00Z"},
		"Sept. 3rd, 2028 12:05 am":     {timeparse.ErrNoOffset, "write 2028-09-03T00:05:00Z"},
		strings.Repeat("é", 99):        {nil, "not an instant"},
	} {
		at, err := timeparse.Parser{}.Parse(text)
		if err == nil || !strings.Contains(err.Error(), want.message) || len(err.Error()) > 250 || errors.Unwrap(err) != want.kind {
			t.Errorf("%q: %v, %v; want %q", text, at, err, want.message)
		}
	}
}

func TestAnExpiryIsSinceTheYear2000AndRoundedUp(t *testing.T) {
	for text, want := range map[string]int64{
		"1830000000": wanted, "1829999999.001": wanted, "2027-12-28T13:19:59.5Z": wanted, "946684800": timeparse.Earliest,
		"0": 0, "86400": 0, "1990-01-01T00:00:00Z": 0, "1999-12-31T23:59:59Z": 0,
	} {
		if got, err := (timeparse.Parser{}).Expiry(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
	for seconds, want := range map[int64]string{
		0: "1970-01-01", -5: "1969-12-31", 86400: "1970-01-02", 946684799: "1999-12-31", 20270105: "write 2027-01-05",
	} {
		if err := timeparse.CheckExpiry(seconds); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d: %v, want %q", seconds, err, want)
		}
	}
	if err := timeparse.CheckExpiry(timeparse.Earliest); err != nil {
		t.Error(err)
	}
}

// What is read is what the standard library reads, where that reads it too.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"0", "1796551200", "253402300799", "253402300800", "007", "1e9", "1.5", "2026-12-06T10:00:00.999999999-23:59", "2026-12-06 10:00:00Z",
		"2026-02-29T10:00:00Z", "1969-12-31T23:59:59.5Z", "2026-12-06T10:00:60Z", "2026-12-06T1:00:00Z", "2026-12-06T10:00:00,5Z", "\xff", "T", "--:", "+:+",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := timeparse.Parser{}.Parse(text)
		want, wantErr := time.Parse(time.RFC3339, text)
		switch {
		case err != nil && wantErr == nil && want.Unix() >= 0 && want.Unix() <= timeparse.Max:
			if _, offset := want.Zone(); offset < 24*60*60 && offset > -24*60*60 {
				t.Fatalf("%q is refused: %v", text, err)
			}
		case err == nil && wantErr == nil && !got.Equal(want):
			t.Fatalf("%q is %v, want %v", text, got, want)
		case err == nil && (got.Unix() < 0 || got.Unix() > timeparse.Max):
			t.Fatalf("%q is %v", text, got)
		case err == nil:
			if again, err := (timeparse.Parser{}).Parse(got.Format(time.RFC3339Nano)); err != nil || !again.Equal(got) {
				t.Fatalf("%q is %v, which is read as %v, %v", text, got, again, err)
			}
		}
	})
}

func TestLengths(t *testing.T) {
	for text, want := range map[string]int64{
		"90": 90, "30d": 30 * 86400, "12h": 12 * 3600, "1h30m": 5400, "1d12h30m15s": 131415, "720h0m0s": 30 * 86400, "253402300799": timeparse.Max, "2932896d": 253402214400,
		"": 0, "0": 0, "0s": 0, "s": 0, "1w": 0, "1m1h": 0, "1h1h": 0, "1.5h": 0, "-1h": 0, "+1h": 0, "1h ": 0, "1h5": 0, "1D": 0,
		"253402300800s": 0, "2932897d": 0, "99999999999999999999d": 0,
	} {
		if got, ok := timeparse.ParseLength(text); ok != (want > 0) || ok && got != want {
			t.Errorf("%q is %d, %v; want %d", text, got, ok, want)
		}
	}
	for seconds, want := range map[int64]string{86400: "1d", 3600: "1h", 90: "90s", 5400: "90m"} {
		if got := timeparse.FormatLength(seconds); got != want {
			t.Errorf("%d is %q, want %q", seconds, got, want)
		}
	}
}

func TestEveryMonthIsKnownByItsName(t *testing.T) {
	for month := time.January; month <= time.December; month++ {
		want := time.Date(2027, month, 5, 0, 0, 0, 0, time.UTC)
		for _, layout := range []string{"2 January 2006", "02-Jan-2006", "Jan 2, 2006", time.ANSIC, time.RFC1123Z} {
			if at, err := (timeparse.Parser{Zone: time.UTC}).Parse(want.Format(layout)); err != nil || !at.Equal(want) {
				t.Errorf("%q is %v, %v", want.Format(layout), at, err)
			}
		}
	}
}
