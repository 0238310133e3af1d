package export

import (
	"encoding/json/jsontext"
	"io"
	"strconv"
	"strings"

	"headcount/internal/csvsafe"
	"headcount/internal/record"
	"headcount/pg/compare"
	"headcount/tools/source"
)

// lineWriter writes records as an import and the API read them. The line of an audience's user has no segment.
type lineWriter struct {
	to          io.Writer
	hasSegments bool
	appendCell  func(dst []byte, name string) []byte // nil for NDJSON
	line        []byte
	count       int
}

// newLineWriter writes the header of a CSV at once, so that it is there without rows too.
func (o Options) newLineWriter(to io.Writer, columns []string) (*lineWriter, error) {
	w := &lineWriter{to: to, hasSegments: len(columns) == len(source.DefaultColumns)}
	if !o.CSV {
		return w, nil
	}
	header := strings.Join(columns, ",") + "\n"
	w.appendCell = csvsafe.AppendPlain
	if o.ForSpreadsheets {
		header, w.appendCell = "\ufeff"+source.SheetMark+header, csvsafe.AppendCell // Excel needs a byte order mark to read UTF-8
	}
	_, err := io.WriteString(to, header)
	return w, err
}

func (w *lineWriter) write(r compare.Row) error {
	if w.appendCell == nil {
		w.line = w.appendJSON(w.line[:0], r)
	} else {
		w.line = w.appendCSV(w.line[:0], r)
	}
	w.count++
	_, err := w.to.Write(w.line)
	return err
}

func (w *lineWriter) appendJSON(line []byte, r compare.Row) []byte {
	line, _ = jsontext.AppendQuote(append(line, `{"ID":`...), r.ID) // PostgreSQL sends only valid UTF-8
	if w.hasSegments {
		line, _ = jsontext.AppendQuote(append(line, `,"segment":`...), r.Segment)
	}
	if r.Expiry == record.Never {
		return append(line, `,"expiresIn":"`+record.NeverText+"\"}\n"...)
	}
	line = strconv.AppendInt(append(line, `,"expiredSegment":`...), r.Expiry, 10)
	return append(line, "}\n"...)
}

func (w *lineWriter) appendCSV(line []byte, r compare.Row) []byte {
	line = append(w.appendCell(line, r.ID), ',')
	if w.hasSegments {
		line = append(w.appendCell(line, r.Segment), ',')
	}
	if r.Expiry == record.Never {
		return append(line, record.NeverText+"\n"...)
	}
	return append(strconv.AppendInt(line, r.Expiry, 10), '\n')
}
