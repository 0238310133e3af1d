package cli

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"headcount/internal/record"
	"headcount/internal/timeparse"
	"headcount/tools/source"
)

// fileFlags are the flags of import that say how a file is read. With the zero value, everything is detected from the file.
type fileFlags struct {
	columns, header, delimiter    string
	segment, expiresIn, dateOrder string
	separators, escapes           string
	expiryUnit, capExpiry         string
	sheet, orderBy, removeIf      string
	where                         []source.Condition
	lowerCase, verbatim, remove   bool
	allRecords                    bool

	optOuts []string // the titles that the cluster protects
}

func (r *fileFlags) define(f *pflag.FlagSet) {
	f.StringVar(&r.columns, "columns", "", "`names` of the columns with ID, segment, expiry, removal and lifetime, in this order, if they are not recognized; give - for a column that is not to be read")
	f.StringVar(&r.segment, "segment", "", "`title` of the segment, for records that name none")
	f.StringVar(&r.expiresIn, "expires-in", "", "`lifetime`, such as 30d or never, of the memberships whose records have no expiry")
	f.StringVar(&r.dateOrder, "date-order", "", "`order` of dates like 01/02/2028: dmy or mdy")
	f.Func("split-segments", "split a cell into several segments at each of these `characters`, such as ',|' or tab; lists in brackets are split too", func(more string) error {
		if more = strings.ReplaceAll(more, `\t`, "\t"); more == "tab" {
			more = "\t"
		}
		if more == "" || strings.ContainsFunc(more, func(c rune) bool { return unicode.IsLetter(c) || unicode.IsDigit(c) }) {
			return errors.New("give tab, or characters such as ',|' that are neither letters nor digits")
		}
		r.separators += more
		return nil
	})
	f.StringVar(&r.expiryUnit, "expiry-unit", "", "`unit` of expiries that are numbers: s, ms, us or ns since 1970 (default: s)")
	f.StringVar(&r.capExpiry, "cap-expiry", "", "shorten every expiry, including \"never\", to at most this `lifetime` from now, such as 365d")
	f.StringVar(&r.orderBy, "order-by", "", "`column` with the time or the sequence number of each record: of several records for one membership, the one with the highest value wins")
	f.BoolVar(&r.remove, "remove", false, "take the users out of their segments, instead of adding them")
	f.Func("remove-if", "treat a record as a removal if this `column` holds true or a time; or list the values that mean a removal, as in Op=D,DELETE", func(text string) error {
		switch {
		case text == "":
			return errors.New("it is empty, so nothing was changed: give it a value, or leave it out")
		case r.removeIf != "":
			return errors.New("give it once, with all values, as in Op=D,DELETE")
		}
		r.removeIf = text
		return nil
	})
	r.defineReading(f)
}

// defineReading defines the flags that a list of users needs too.
func (r *fileFlags) defineReading(f *pflag.FlagSet) {
	f.StringVar(&r.header, "header", "", "`names` of all columns in their order, for a file without a header, such as id,segment,expired_segment")
	f.StringVar(&r.delimiter, "delimiter", "", "`character` between two fields of a CSV, or tab (default: detected)")
	f.StringVar(&r.escapes, "escapes", "", "`style` of the backslash escapes in a CSV: mysql, spark, snowflake or none (default: detected)")
	f.StringVar(&r.sheet, "sheet", "", "`name` of the sheet to read in a workbook (default: the first visible one)")
	f.Func("where", "`condition` that a record must meet: COLUMN=VALUE or COLUMN!=VALUE; may be repeated", r.addCondition)
	f.BoolVar(&r.allRecords, "all-records", false, "use every record, even if the input suggests that only some are meant: a spreadsheet has hidden rows, a column says unsubscribed or has statuses such as approved and rejected, or the files lie in folders such as deleted=true and deleted=false")
	f.BoolVar(&r.lowerCase, "lower-case", false, "convert IDs to lower case, as for email addresses")
	f.BoolVar(&r.verbatim, "verbatim", false, "take IDs and titles as they are: keep surrounding spaces and invisible characters, and accept names such as 17.0, NULL, <ann@example.com> or Ann@Example.com")
}

func (r *fileFlags) addCondition(text string) error {
	column, value, found := strings.Cut(text, "=")
	column, not := strings.CutSuffix(column, "!")
	c := source.Condition{Column: strings.TrimSpace(column), Value: strings.TrimSpace(value), Not: not}
	if !found || c.Column == "" || c.Column == "-" || strings.IndexAny(c.Value, `='"`) == 0 { // as SQL and JavaScript would have it
		return errors.New("write it like status=active or 'status!=unsubscribed', with one = and no quotes around the value alone")
	}
	r.where = append(r.where, c)
	return nil
}

// source returns the options by which each file is read.
func (r *fileFlags) source(from string, zone *time.Location) (*source.File, error) {
	s := &source.File{Format: source.Format(from), Escapes: source.Escapes(r.escapes), Where: r.where, Sheet: r.sheet, OrderBy: r.orderBy, Notes: new(source.Notes)}
	s.Values = source.Values{Instants: timeparse.Parser{Zone: zone}, Segment: r.segment, LowerCase: r.lowerCase, Verbatim: r.verbatim, Separators: r.separators}
	s.AllRecords, s.OptOuts = r.allRecords, r.optOuts
	if r.columns != "" {
		if s.Columns = strings.Split(r.columns, ","); len(s.Columns) > 5 {
			return nil, wrongUsage("--columns %q: name at most five, separated by commas: ID, segment, expiry, removal, lifetime", r.columns)
		}
	}
	if r.header != "" {
		s.Header = strings.Split(r.header, ",")
	}
	switch s.Escapes {
	case source.AnyEscapes, source.NoEscapes, source.MySQLEscapes, source.SparkEscapes, source.SnowflakeEscapes:
	default:
		return nil, wrongUsage("--escapes %q: say mysql, spark, snowflake or none", r.escapes)
	}
	var err error
	if s.Delimiter, err = r.between(); err != nil {
		return nil, err
	}
	if err := r.removals(s); err != nil {
		return nil, err
	}
	return s, r.expiries(&s.Values)
}

// removals sets which records end their memberships.
func (r *fileFlags) removals(s *source.File) error {
	const removal = 3 // its place in --columns
	s.Remove = r.remove
	if r.removeIf == "" {
		return nil
	}
	column, values, hasValues := strings.Cut(r.removeIf, "=")
	column, s.RemoveIf = strings.TrimSpace(column), new(source.Removal)
	if hasValues {
		for value := range strings.SplitSeq(values, ",") {
			s.RemoveIf.Values = append(s.RemoveIf.Values, strings.TrimSpace(value))
		}
	}
	for len(s.Columns) <= removal {
		s.Columns = append(s.Columns, "")
	}
	switch {
	case r.remove:
		return wrongUsage("--remove treats every record as a removal, and --remove-if only the marked records: leave one out")
	case column == "" || column == "-" || strings.HasSuffix(column, "!") || strings.IndexAny(values, `='"`) == 0 || slices.Contains(s.RemoveIf.Values, ""):
		return wrongUsage("--remove-if %q: write it like _fivetran_deleted or Op=D, with one = and no quotes around the value alone", r.removeIf)
	case s.Columns[removal] != "" && s.Columns[removal] != column:
		return wrongUsage("--columns and --remove-if name different columns for the removal: leave it out of --columns")
	}
	s.Columns[removal] = column
	return nil
}

// expiries sets how expiries are read.
func (r *fileFlags) expiries(v *source.Values) (err error) {
	if v.Expiry, err = fromNow("--expires-in", r.expiresIn); err != nil {
		return err
	}
	if r.capExpiry == record.NeverText {
		return wrongUsage("--cap-expiry never would shorten nothing: leave it out, or write it like 365d")
	}
	if v.ExpiryMax, err = fromNow("--cap-expiry", r.capExpiry); err != nil {
		return err
	}
	switch r.expiryUnit {
	case "", "s":
	case "ms":
		v.ExpiryUnit = time.Millisecond
	case "us":
		v.ExpiryUnit = time.Microsecond
	case "ns":
		v.ExpiryUnit = time.Nanosecond
	default:
		return wrongUsage("--expiry-unit %q: say s, ms, us or ns", r.expiryUnit)
	}
	switch r.dateOrder {
	case "":
	case "dmy":
		v.Instants.Order = timeparse.DayFirst
	case "mdy":
		v.Instants.Order = timeparse.MonthFirst
	default:
		return wrongUsage("--date-order %q: say dmy or mdy", r.dateOrder)
	}
	return nil
}

// between returns the delimiter, or 0 if none is given.
func (r *fileFlags) between() (rune, error) {
	switch r.delimiter {
	case "":
		return 0, nil
	case "tab", `\t`:
		return '\t', nil
	}
	between, size := utf8.DecodeRuneInString(r.delimiter)
	if size < len(r.delimiter) || between == utf8.RuneError || strings.ContainsRune("\"\r\n", between) {
		return 0, wrongUsage("--delimiter %q: give one character, or tab", r.delimiter)
	}
	return between, nil
}
