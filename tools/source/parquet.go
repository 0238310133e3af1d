package source

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"headcount/internal/timeparse"
	"headcount/tools/columnar"
	"headcount/tools/parts"
)

// Parquet is the format of Apache Parquet. [Files] reads it, and [File] does not.
const Parquet Format = "parquet"

// parquetLookEvery is after how many rows the reader looks at its context, and tells how far it is.
const parquetLookEvery = 1024

// parquetWatchedMax is how many columns without a role are read for doubts. Each holds a page.
const parquetWatchedMax = 100

func openParquet(part parts.Part) (table *columnar.File, done func(), err error) {
	from, err := part.OpenAt()
	if err != nil {
		return nil, nil, err
	}
	done = func() { _ = from.Close() } // it was only read
	if table, err = columnar.Open(from, part.Size); err != nil {
		done()
	}
	return table, done, err
}

// parquetRows reads the columns that have roles, and those that a sieve looks at.
type parquetRows struct {
	*columnar.Rows
	roles  []role // of its cells
	sieve  sieve
	sifted []*columnar.Rows // by column; each has its own reader, since one that is only watched may be unreadable
}

func (f *File) parquetRows(table *columnar.File, skip int64) (p parquetRows, err error) {
	var columns []int
	if table.NumRows() > 0 { // a task without rows may know of no columns
		at, err := f.layoutOf(table.Names())
		if err != nil {
			return p, err
		}
		for r, column := range at {
			if column >= 0 {
				columns, p.roles = append(columns, column), append(p.roles, role(r))
			}
		}
		p.sieve = f.newSieve(table.Names(), at)
	}
	if p.Rows, err = table.Rows(columns, skip); err != nil {
		return p, err
	}
	for i, cell := range p.Cells() {
		if cell.Kind == columnar.Duration && p.roles[i] == roleExpiry && !slices.Contains(p.roles, roleLifetime) {
			p.roles[i] = roleLifetime
		}
		if reason := f.unfit(cell, p.roles[i]); reason != "" {
			return p, fmt.Errorf("the column %q %s", table.Names()[columns[i]], reason)
		}
	}
	err = p.openSifted(table, skip)
	return p, err
}

// openSifted opens the columns of the sieve, those with telling names first. The others are read only while they may hold users
// or expiries, so that a wide file costs little more than a narrow one.
func (p *parquetRows) openSifted(table *columnar.File, skip int64) error {
	if _, err := p.sieve.tested(table.Names()); err != nil {
		return err
	}
	p.sifted = make([]*columnar.Rows, len(table.Names()))
	var named, others []sieveColumn
	for _, c := range p.sieve.columns {
		if c.tested() || c.isNamed {
			named = append(named, c)
			continue
		}
		if c.saysNo = nil; c.isWatched() {
			others = append(others, c)
		}
	}
	if len(named) > parquetWatchedMax+len(p.sieve.tests) {
		return fmt.Errorf("more than %d columns may say which records are meant: write fewer, or say --all-records if you mean all", parquetWatchedMax)
	}
	p.sieve.setColumns(append(named, others[:min(len(others), parquetWatchedMax)]...))
	for i := range p.sieve.columns {
		c := &p.sieve.columns[i]
		switch rows, err := table.Rows([]int{c.at}, skip); {
		case !c.tested() && err != nil: // it is of a type that is not read
		case err != nil:
			return err
		case c.tested() && rows.Cells()[0].IsList:
			return fmt.Errorf("the column %q is a list, which --where does not compare: choose the rows when you write the file", c.name)
		default:
			p.sifted[c.at] = rows
			if c.end != endNever && rows.Cells()[0].Kind == columnar.Duration {
				c.end = endIfLength
			}
		}
	}
	return nil
}

func (p *parquetRows) next() error {
	err := p.Next()
	for i := 0; i < len(p.sieve.columns) && err == nil; i++ {
		if c := &p.sieve.columns[i]; c.tested() {
			err = p.sifted[c.at].Next()
		} else if rows := p.sifted[c.at]; rows != nil && (!c.isWatched() || rows.Next() != nil) {
			p.sifted[c.at] = nil
		}
	}
	return err
}

// text returns the value of a column for the sieve.
func (p *parquetRows) text(at int) string {
	if p.sifted[at] == nil {
		return ""
	}
	switch cell := &p.sifted[at].Cells()[0]; {
	case len(cell.Times) > 0:
		return time.Unix(cell.Times[0], 0).UTC().Format(time.RFC3339)
	case len(cell.Texts) == 0:
		return ""
	case cell.Kind == columnar.JSON:
		return strings.Trim(cell.Texts[0], `"`)
	default:
		return cell.Texts[0]
	}
}

// unfit returns why a column of this type cannot have a role, or "".
func (f *File) unfit(cell columnar.Cell, what role) string {
	const choose = "is a %s, so it is not the %s: name the right column with --columns ID,SEGMENT,EXPIRY"
	switch {
	case cell.IsList && what != roleSegment:
		return fmt.Sprintf("is a list, and only the segment may be one: write one %s in each row", what)
	case cell.Kind.IsTime() && what != roleExpiry && what != roleOrder && (what != roleRemove || f.RemoveIf == nil):
		return fmt.Sprintf(choose, "timestamp", what)
	case cell.Kind == columnar.Duration && what != roleLifetime:
		return fmt.Sprintf(choose, "length of time", what)
	// With --segment, other titles stop the import anyway, and pandas makes floats of a column that is empty.
	case cell.Kind == columnar.Float && !f.Verbatim && (what == roleID || what == roleSegment && f.Segment == ""):
		return fmt.Sprintf("has floats, which round long numbers and turn 17 into 17.0: write the %ss as text or integers, or say --verbatim if the values are correct as they are", what)
	}
	return ""
}

// readParquet is [File.Read] for a Parquet file. A mark is a row's number. tell gets the fraction of the rows that is read.
func (f *File) readParquet(ctx context.Context, part parts.Part, mark string, take func(Found) error, tell func(fraction float64)) error {
	after, err := parseMark(mark)
	if err != nil {
		return err
	}
	table, done, err := openParquet(part)
	if err != nil {
		return err
	}
	defer done()
	rows, err := f.parquetRows(table, after)
	if err != nil {
		return err
	}
	out := f.emitter("row", take)
	cells := rows.Cells()
	var r rawRecord
	for number := after + 1; ; number++ {
		if err := rows.next(); err == io.EOF {
			return ctx.Err()
		} else if err != nil {
			return fmt.Errorf("row %d: %w", number, err)
		}
		r = rawRecord{line: int(number)}
		for i, what := range rows.roles {
			f.fill(&r, what, &cells[i])
		}
		rows.sieve.sift(&r, len(rows.sifted), rows.text)
		if err := out.emit(&r, number); err != nil {
			return err
		}
		if number%parquetLookEvery == 0 {
			if tell(float64(number) / float64(table.NumRows())); ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
}

// fill gives a record the value of a role.
func (f *File) fill(r *rawRecord, what role, cell *columnar.Cell) {
	switch {
	case cell.IsList:
		r.listed, r.titles = true, cell.Texts
	case len(cell.Times) > 0 && what != roleExpiry:
		r.texts[what] = time.Unix(cell.Times[0], cell.Nanoseconds).UTC().Format("2006-01-02T15:04:05.999999999")
		if cell.Kind == columnar.Instant {
			r.texts[what] += "Z"
		}
	case len(cell.Times) > 0:
		r.hasInstant = true
		if r.expiresAt = time.Unix(cell.Times[0], 0).UTC(); cell.Kind == columnar.WallClock {
			r.expiresAt = timeparse.In(r.expiresAt, f.Instants.Zone)
		}
	case len(cell.Texts) == 0:
	case (cell.Kind == columnar.Binary || cell.Kind == columnar.JSON) && !utf8.ValidString(cell.Texts[0]):
		r.problem = fmt.Sprintf("its %s is binary data, and not UTF-8: write it as text, such as in hex", what)
	case cell.Kind == columnar.JSON:
		fillFromJSON(r, what, strings.TrimSpace(cell.Texts[0]))
	default:
		r.texts[what], r.isText[what] = cell.Texts[0], cell.Kind == columnar.Text || cell.Kind == columnar.Binary
	}
}

// fillFromJSON takes a string without its quotes, and a number or an array of titles as a CSV would have it.
func fillFromJSON(r *rawRecord, what role, written string) {
	var value any
	err := json.Unmarshal([]byte(written), &value)
	elements, isArray := value.([]any)
	if !isArray || what != roleSegment {
		elements = []any{value}
	}
	isNested := slices.ContainsFunc(elements, func(element any) bool {
		_, isArray := element.([]any)
		_, isObject := element.(map[string]any)
		return isArray || isObject
	})
	switch text, isText := value.(string); {
	case err != nil || isNested:
		r.problem = fmt.Sprintf("its %s %.100q is not a JSON string or number: select the value that you need when you write the file", what, written)
	case isText && replaced([]byte(written), text):
		r.problem = problemSurrogate
	case isText:
		r.texts[what], r.isText[what] = text, true
	case value != nil:
		r.texts[what] = written
	}
}
