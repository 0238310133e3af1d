package source

import (
	"bufio"
	"errors"
	"io"
	"strings"
)

// copyRows reads the text format of PostgreSQL's COPY: fields between tabs, with escapes.
type copyRows struct {
	from *bufio.Scanner
	line int
}

func newCopyRows(text io.Reader) rows {
	from := bufio.NewScanner(text)
	from.Buffer(nil, recordBytesMax)
	return &copyRows{from: from}
}

var copyEscapes = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\v`, "\v")

func (c *copyRows) next() (row, error) {
	c.line++
	if !c.from.Scan() {
		err := c.from.Err()
		if err == nil {
			err = io.EOF
		} else if errors.Is(err, bufio.ErrTooLong) {
			err = errRecordTooLong
		}
		return row{}, err
	}
	fields := strings.Split(c.from.Text(), "\t")
	if len(fields) == 1 && fields[0] == `\.` { // the end of the data
		return row{}, io.EOF
	}
	for i, field := range fields {
		if field != `\N` { // stands for no value
			fields[i] = copyEscapes.Replace(field)
		}
	}
	return row{fields: fields, line: c.line}, nil
}
