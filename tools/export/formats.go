package export

import (
	"encoding/json"
	"io"
	"strconv"
	"strings"

	"headcount/client"
	"headcount/internal/csvsafe"
	"headcount/internal/record"
	"headcount/tools/source"
)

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
	header, appendName := strings.Join(columns, ",")+"\n", csvsafe.AppendPlain
	if forSpreadsheets {
		header, appendName = "\ufeff"+source.SheetMark+header, csvsafe.AppendCell // Excel needs a byte order mark to read UTF-8
	}
	_, err := io.WriteString(to, header)
	var row []byte
	return func(expiry client.UnixSeconds, names ...string) error {
		row = row[:0]
		for _, name := range names {
			row = append(appendName(row, name), ',')
		}
		row = append(append(row, expiryCell(expiry)...), '\n')
		_, err := to.Write(row)
		return err
	}, err
}
