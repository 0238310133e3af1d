package source

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"headcount/internal/instant"
	"headcount/tools/internal/columnar"
	"headcount/tools/internal/parts"
)

// Parquet is the format of Apache Parquet. [Files] reads it, and [File] does not.
const Parquet Format = "parquet"

// parquetLookEvery is after how many rows the reader looks at its context, and tells how far it is.
const parquetLookEvery = 1024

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

// parquetRows returns a reader of the columns that have roles, and those roles.
func (f *File) parquetRows(table *columnar.File, skip int64) (rows *columnar.Rows, roles []role, err error) {
	var columns []int
	if table.NumRows() > 0 { // a task without rows may know of no columns
		at, err := f.layoutOf(table.Names())
		if err != nil {
			return nil, nil, err
		}
		for r, column := range at {
			if column >= 0 {
				columns, roles = append(columns, column), append(roles, role(r))
			}
		}
		f.warnOfTimestamps(table, at)
	}
	if rows, err = table.Rows(columns, skip); err != nil {
		return nil, nil, err
	}
	for i, cell := range rows.Cells() {
		name := table.Names()[columns[i]]
		if cell.IsList && roles[i] != roleSegment {
			return nil, nil, fmt.Errorf("the column %q is a list, and only the segment may be one: write one %s in each row", name, roles[i])
		}
		if (cell.Kind == columnar.Instant || cell.Kind == columnar.WallClock) && roles[i] != roleExpiry {
			return nil, nil, fmt.Errorf("the column %q is a timestamp, so it is not the %s: say which is with --columns ID,SEGMENT,EXPIRY", name, roles[i])
		}
	}
	return rows, roles, nil
}

// warnOfTimestamps warns of one that may be the expiry, and is not read.
func (f *File) warnOfTimestamps(table *columnar.File, at layout) {
	for i := 0; i < len(table.Names()) && f.mayMissExpiry(at); i++ {
		if rows, err := table.Rows([]int{i}, 0); err == nil { // else it is of a type that is not read
			if kind := rows.Cells()[0].Kind; kind == columnar.Instant || kind == columnar.WallClock {
				f.warnOfTimes(table.Names()[i])
			}
		}
	}
}

// readParquet is [File.Read] for a Parquet file. A mark is a row's number. tell gets the share of the rows that is read.
func (f *File) readParquet(ctx context.Context, part parts.Part, mark string, take func(Found) error, tell func(share float64)) error {
	after, err := parseMark(mark)
	if err != nil {
		return err
	}
	table, done, err := openParquet(part)
	if err != nil {
		return err
	}
	defer done()
	rows, roles, err := f.parquetRows(table, after)
	if err != nil {
		return err
	}
	out := f.emitter("row", take)
	for number := after + 1; ; number++ {
		if err := rows.Next(); err == io.EOF {
			return ctx.Err()
		} else if err != nil {
			return fmt.Errorf("row %d: %w", number, err)
		}
		r := record{line: int(number)}
		for i, cell := range rows.Cells() {
			f.fill(&r, roles[i], cell)
		}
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
func (f *File) fill(r *record, what role, cell columnar.Cell) {
	switch {
	case cell.IsList:
		r.listed, r.titles = true, cell.Texts
	case len(cell.Texts) == 0:
	case cell.Kind == columnar.Instant || cell.Kind == columnar.WallClock:
		seconds, _ := strconv.ParseInt(cell.Texts[0], 10, 64) // it is a number
		r.hasInstant = true
		if r.expiresAt = time.Unix(seconds, 0).UTC(); cell.Kind == columnar.WallClock {
			r.expiresAt = instant.In(r.expiresAt, f.Instants.Zone)
		}
	default:
		r.texts[what], r.isText[what] = cell.Texts[0], cell.Kind == columnar.Text
	}
}
