package source

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/record"
	"headcount/internal/timeparse"
)

const problemNoExpiry = "it has no expiry: give each membership one, or a repeated import would extend it"

// never is how programs write that there is no end, other than by a date: see orNever.
var never = map[string]bool{"never": true, "infinity": true, "inf": true, "+inf": true, "9223372036854775807": true}

// orNever returns [record.Never] for the last day of the year 9999 in any time zone, which warehouses write for no end.
// A later instant stays one that is refused: it comes of milliseconds that were taken for seconds.
func orNever(expiry int64) int64 {
	const hour = 3600
	if expiry > record.Never-(24+14)*hour && expiry <= record.Never+13*hour {
		return record.Never
	}
	return expiry
}

// meansNever reports whether a text that package timeparse has refused stands for no end.
func meansNever(text string, refusal error) bool {
	return never[strings.ToLower(text)] || errors.Is(refusal, timeparse.ErrLate)
}

// dayNumber is a date from 2009 to 2064 as spreadsheets count the days.
var dayNumber = regexp.MustCompile(`^[45]\d{4}(\.\d+)?$`)

// shortYear is a date whose year has two digits, and may thus be its first or its last number.
var shortYear = regexp.MustCompile(`^\d\d?[-/.](\d\d?|\pL{3,})[-/.]\d\d($| )`)

// expiry returns when the memberships of a record end, 0 for the cluster's default. A lifetime serves where there is no
// expiry.
func (v *Values) expiry(r *rawRecord) (at client.UnixSeconds, problem string, err error) {
	if text := cmp.Or(trim(r.texts[roleExpiry]), trim(r.texts[roleLifetime])); isSheetError(text) {
		return 0, fmt.Sprintf("its expiry is %s, the error of a formula: correct the sheet, and save it again", text), nil
	}
	var end record.End
	if r.hasInstant {
		if end.Expiry = timeparse.RoundUp(r.expiresAt); end.Expiry < timeparse.Earliest {
			problem = fmt.Sprintf("its expiry %s is before the year 2000: give the time at which the membership ends", r.expiresAt.UTC().Format(time.RFC3339))
		}
	} else if text := valueOf(r.texts[roleExpiry]); text != "" {
		end.Expiry, problem, err = v.instant(text)
	}
	if problem != "" || err != nil {
		return 0, problem, err
	}
	end.Expiry = orNever(end.Expiry)
	now := int64(0)
	if text := valueOf(r.texts[roleLifetime]); text != "" && end.Expiry == 0 {
		if (r.inTable || r.isText[roleLifetime]) && !v.Verbatim && hasThousandsPoint(text) {
			return 0, fmt.Sprintf("its lifetime %s may have a point between thousands, and would be read as less than 1000 seconds: write it without separators, or say --verbatim if that is a decimal point", text), nil
		}
		if end.Lifetime, now = lifetime(text), time.Now().Unix(); end.Lifetime == 0 {
			return 0, fmt.Sprintf("its lifetime %.40q %s", text, record.ReasonLifetime), nil
		}
	}
	switch at = cmp.Or(client.UnixSeconds(end.At(now)), v.Expiry); {
	case at == 0 && !r.noExpiry:
		return 0, problemNoExpiry + "; --expires-in 30d, or never for opt-outs, sets an expiry for the records that have none", nil
	case v.ExpiryMax != 0:
		at = min(at, v.ExpiryMax)
	}
	return at, "", nil
}

// namesUnit matches the names, as [plainName] has them, of lifetimes that are not in seconds.
var namesUnit = regexp.MustCompile(`milli|minute|hour|day|week|month|year|(ms|mins?|hrs)$`)

// doubtUnit doubts a bare number in a column such as ttl_days. Only --columns can choose one.
func (f *File) doubtUnit(r *rawRecord) error {
	text := valueOf(r.texts[roleLifetime])
	if isOpen(f.Columns, roleLifetime) || text == "" || !isDecimal(text) {
		return nil
	}
	if column := f.Columns[roleLifetime]; f.Notes.traitsOf(column).namesUnit {
		return fmt.Errorf("its lifetime %.40s would be read as seconds, but the column %.100q names another unit: write each lifetime with its unit, such as 30d or 30s", text, column)
	}
	return nil
}

// moveExpiries has the lifetimes of the options begin now, for a record of a stream.
func (f *File) moveExpiries(now int64) {
	for _, expiry := range [...]*client.UnixSeconds{&f.Expiry, &f.ExpiryMax} {
		if *expiry != 0 && *expiry != client.Never {
			*expiry += client.UnixSeconds(now - f.clock)
		}
	}
	f.clock = now
}

// valueOf returns a cell without the spaces around it, and "" if it stands for no value.
func valueOf(cell string) string {
	if text := trim(cell); !noValue(text) {
		return text
	}
	return ""
}

// lifetime reads a length of time in seconds or [record.Forever], 0 if the text is none.
func lifetime(text string) int64 {
	seconds, ok := timeparse.ParseLength(text)
	if !ok && never[strings.ToLower(text)] {
		return record.Forever
	}
	if !ok && isDecimal(text) {
		seconds, ok = record.Seconds(text)
	}
	if !ok {
		return 0
	}
	return seconds
}

func isDecimal(text string) bool { return strings.Trim(text, "0123456789.") == "" }

// instant reads an expiry in Unix seconds.
func (v *Values) instant(text string) (seconds int64, problem string, err error) {
	if rounded(text) && strings.ContainsAny(text, "Ee") {
		return 0, fmt.Sprintf("its expiry %.40s is a number that a spreadsheet has rounded: write it with all digits", text), nil
	}
	scaled := v.ExpiryUnit != 0 && isDecimal(text)
	if scaled {
		seconds, err = v.Instants.Expiry(inSeconds(text, v.ExpiryUnit))
	} else {
		seconds, err = v.Instants.Expiry(text)
	}
	switch {
	case err == nil:
		return seconds, "", nil
	case meansNever(text, err):
		return record.Never, "", nil
	case scaled:
		return 0, fmt.Sprintf("its expiry %.40s is not between the years 2000 and 9999 in the unit of --expiry-unit: give another unit, or leave out the flag for seconds", text), nil
	case errors.Is(err, timeparse.ErrOrder):
		return 0, "", fmt.Errorf("its expiry %w, or say --date-order dmy or mdy", err)
	case errors.Is(err, timeparse.ErrUnit):
		return 0, fmt.Sprintf("its expiry %v, or say --expiry-unit ms", err), nil
	case shortYear.MatchString(text):
		return 0, fmt.Sprintf("its expiry %.40q has a year of two digits: write all four, as in 2027-12-28", text), nil
	case errors.Is(err, timeparse.ErrLength) && dayNumber.MatchString(text):
		return 0, fmt.Sprintf("its expiry %v; if it is a spreadsheet's serial number for a date, format that column as dates before you save the file", err), nil
	case errors.Is(err, timeparse.ErrLength):
		return 0, fmt.Sprintf("its expiry %v; if it is a length of time, call its column expires_in, or say --expires-in", err), nil
	}
	return 0, fmt.Sprintf("its expiry %v", err), nil
}

// inSeconds moves the decimal point of a number of units, so that no digit is lost.
func inSeconds(number string, unit time.Duration) string {
	whole, fraction, _ := strings.Cut(number, ".")
	point := len(whole) - (len(strconv.FormatInt(int64(time.Second/unit), 10)) - 1)
	if point <= 0 {
		return "0"
	}
	return whole[:point] + "." + whole[point:] + fraction
}
