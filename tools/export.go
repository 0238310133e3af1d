package tools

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

	"headcount/internal/durable"
)

// The queries of [Export].
const (
	exportLive = `SELECT id, segment, expired_segment FROM users WHERE expired_segment > now() ORDER BY id, segment`
	// The API refuses an expiry before the year 2000. That one has passed as well.
	exportAll = `SELECT id, segment, greatest(expired_segment, '2000-01-01Z') FROM users ORDER BY id, segment`
)

// ExportOptions says what [Export] writes.
type ExportOptions struct {
	DSN string // of the database that the cluster copies its users to
	All bool   // expired memberships too
	CSV bool   // instead of NDJSON

	// ForSpreadsheets writes a CSV so that a spreadsheet shows names as they are, and [Import] reads the
	// same from what it saves.
	ForSpreadsheets bool

	To   io.Writer // takes the memberships if Path is empty
	Path string    // of a file, which is replaced once the new one is complete
	Out  io.Writer // takes the last line
}

// Export writes the memberships of a cluster in the format of [Import]. It reads them from one
// snapshot of PostgreSQL, since the cluster's memory has no IDs. Memberships that still wait in the
// outbox are missing.
func Export(ctx context.Context, o ExportOptions) error {
	began, n := time.Now(), 0
	write := func(to io.Writer) (err error) {
		n, err = o.write(ctx, to)
		return err
	}
	var err error
	if o.Path == "" {
		err = write(o.To)
	} else {
		err = durable.Replace(o.Path, 0o666, write)
	}
	if err != nil {
		return fmt.Errorf("exporting: %w", err)
	}
	fmt.Fprintf(o.Out, "exported %s in %s\n", counted(n, "membership"), time.Since(began).Round(time.Millisecond))
	return nil
}

// write returns how many memberships there were.
func (o ExportOptions) write(ctx context.Context, out io.Writer) (n int, err error) {
	to := bufio.NewWriterSize(out, 1<<16)
	write := writeLines(to)
	if o.CSV {
		if write, err = writeCSV(to, o.ForSpreadsheets); err != nil {
			return 0, err
		}
	}
	from := &Table{DSN: o.DSN, Query: exportLive, Zone: time.UTC}
	if o.All {
		from.Query = exportAll
	}
	err = from.Read(ctx, "", func(f Found) error {
		if f.Problem != "" {
			return fmt.Errorf("%s: %s", f.Place, f.Problem)
		}
		n++
		return write(f)
	})
	return n, errors.Join(err, to.Flush())
}

func writeLines(to io.Writer) func(Found) error {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	return func(f Found) error { return encoder.Encode(f.Membership) }
}

// writeCSV writes the header at once, so that it is there without memberships too.
func writeCSV(to io.Writer, forSpreadsheets bool) (func(Found) error, error) {
	if forSpreadsheets {
		if _, err := io.WriteString(to, "\ufeff"); err != nil { // Excel takes it for UTF-8 then
			return nil, err
		}
	}
	w := csv.NewWriter(to)
	write := func(fields ...string) error {
		if err := w.Write(fields); err != nil {
			return err
		}
		w.Flush() // into to, which is buffered
		return w.Error()
	}
	name := func(name string) string {
		if forSpreadsheets || strings.HasPrefix(name, "'") {
			return sheetText(name)
		}
		return name
	}
	return func(f Found) error {
		return write(name(f.ID), name(f.Segment), strconv.FormatInt(int64(f.Expiry), 10))
	}, write(DefaultColumns...)
}
