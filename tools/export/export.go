// Package export streams memberships, or the users of an audience, from PostgreSQL, for `headcount export`.
package export

import (
	"bufio"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/csvsafe"
	"headcount/internal/durable"
	"headcount/internal/record"
	"headcount/tools/display"
	"headcount/tools/source"
)

// The queries of [Memberships].
const (
	exportLive = `SELECT id, segment, expired_segment FROM users WHERE expired_segment > now() ORDER BY id, segment`
	// The API refuses an expiry before the year 2000. An earlier expiry is exported as the start of that year, which has passed
	// as well.
	exportAll = `SELECT id, segment, greatest(expired_segment, '2000-01-01Z') FROM users ORDER BY id, segment`
)

const noteUnchecked = "unchecked: this is what PostgreSQL has, which may include users whom the cluster has removed, erased or excluded"

// Options says what [Memberships] writes. [AudienceOptions] has a field of this name.
type Options struct {
	DSN string // of the database that the cluster copies its users to
	All bool   // expired memberships too
	CSV bool   // instead of NDJSON

	// ForSpreadsheets writes a CSV so that a spreadsheet shows names as they are, and an import reads the
	// same from what it saves.
	ForSpreadsheets bool

	To   io.Writer // takes the memberships if Path is empty
	Path string    // of a file, which is replaced once the new one is complete
	Out  io.Writer // takes the last line
}

// Memberships writes the memberships of a cluster in the format of an import. It reads them from one
// snapshot of PostgreSQL, since the cluster's memory has no IDs. Memberships that still wait in the
// outbox are missing.
func Memberships(ctx context.Context, o Options) error {
	began := time.Now()
	n, err := o.deliver(func(to io.Writer) (int, error) { return o.write(ctx, to) })
	if err != nil {
		return err
	}
	fmt.Fprintln(o.Out, noteUnchecked)
	fmt.Fprintf(o.Out, "exported %s in %s\n", display.Counted(n, "membership"), time.Since(began).Round(time.Millisecond))
	return nil
}

// deliver gives write the buffered destination, and returns how many lines it has written.
func (o Options) deliver(write func(to io.Writer) (int, error)) (n int, err error) {
	buffered := func(out io.Writer) (err error) {
		to := bufio.NewWriterSize(out, 1<<16)
		n, err = write(to)
		return errors.Join(err, to.Flush())
	}
	if o.Path == "" {
		err = buffered(o.To)
	} else {
		err = durable.ReplacePrivate(o.Path, buffered)
	}
	if err != nil {
		return n, fmt.Errorf("exporting: %w", err)
	}
	return n, nil
}

// write returns how many memberships there were.
func (o Options) write(ctx context.Context, to io.Writer) (n int, err error) {
	write := writeLines(to)
	if o.CSV {
		if write, err = writeCSV(to, o.ForSpreadsheets); err != nil {
			return 0, err
		}
	}
	from := source.OwnTable(o.DSN, exportLive)
	if o.All {
		from.Query = exportAll
	}
	err = from.Read(ctx, "", func(f source.Found) error {
		if f.Problem != "" {
			return fmt.Errorf("%s: %s", f.Place, f.Problem)
		}
		n++
		return write(f)
	})
	return n, err
}

func writeLines(to io.Writer) func(source.Found) error {
	encoder := lineEncoder(to)
	return func(f source.Found) error { return encoder.Encode(lineOf(f.Membership)) }
}

// line is a record as an import and the API read it. The line of an audience's user has no segment.
type line struct {
	ID        string             `json:"ID"`
	Segment   string             `json:"segment,omitempty"`
	Expiry    client.UnixSeconds `json:"expiredSegment,omitempty"`
	ExpiresIn string             `json:"expiresIn,omitempty"`
}

func lineOf(m client.Membership) line {
	if m.Expiry == client.Never {
		return line{ID: m.ID, Segment: m.Segment, ExpiresIn: record.NeverText}
	}
	return line{ID: m.ID, Segment: m.Segment, Expiry: m.Expiry}
}

func expiryCell(expiry client.UnixSeconds) string {
	if expiry == client.Never {
		return record.NeverText
	}
	return strconv.FormatInt(int64(expiry), 10)
}

func lineEncoder(to io.Writer) *json.Encoder {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	return encoder
}

func writeCSV(to io.Writer, forSpreadsheets bool) (func(source.Found) error, error) {
	row, err := beginCSV(to, forSpreadsheets, source.DefaultColumns...)
	return func(f source.Found) error { return row(f.Expiry, f.ID, f.Segment) }, err
}

// csvExport writes a row of names with an expiry.
type csvExport func(expiry client.UnixSeconds, names ...string) error

// beginCSV writes the header at once, so that it is there without rows too.
func beginCSV(to io.Writer, forSpreadsheets bool, columns ...string) (csvExport, error) {
	header, write := strings.Join(columns, ",")+"\n", plainRows(to)
	if forSpreadsheets {
		header, write = "\ufeff"+source.SheetMark+header, sheetRows(to) // Excel needs a byte order mark to read UTF-8
	}
	_, err := io.WriteString(to, header)
	return write, err
}

func plainRows(to io.Writer) csvExport {
	w := csv.NewWriter(struct{ io.Writer }{to}) // it would adopt a bufio.Writer, and flush that
	return func(expiry client.UnixSeconds, names ...string) error {
		for i, name := range names {
			names[i] = source.CSVText(name)
		}
		return w.WriteAll([][]string{append(names, expiryCell(expiry))}) // it flushes into the destination's buffer
	}
}

func sheetRows(to io.Writer) csvExport {
	var row []byte
	return func(expiry client.UnixSeconds, names ...string) error {
		row = row[:0]
		for _, name := range names {
			row = append(csvsafe.AppendCell(row, name), ',')
		}
		row = append(append(row, expiryCell(expiry)...), '\n')
		_, err := to.Write(row)
		return err
	}
}
