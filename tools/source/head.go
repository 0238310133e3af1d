package source

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
)

// The head of a file tells what is in it: its kind, its header and its line ends.
const (
	headBytes    = 64 << 10
	headBytesMax = headBytes + recordBytesMax // if its rows are long: room for titles, and for any header below them
)

// errHeadEnds keeps the last row of a head from being taken for a whole one.
var errHeadEnds = fmt.Errorf("the first %d bytes have no complete row that names the columns: write it in the first line, or give the names with --header", headBytesMax)

// headOf returns the head of a text. Of a stream, which may be silent for long, it returns the lines that have come.
func (f *File) headOf(text *bufio.Reader) ([]byte, error) {
	if f.Stream {
		return firstLines(text)
	}
	head, err := text.Peek(headBytes)
	if err != nil || countRows(head) > headerRowsMax {
		return head, err
	}
	return text.Peek(headBytesMax)
}

// firstLines waits for a line that is not blank, and returns all lines that have come.
func firstLines(text *bufio.Reader) ([]byte, error) {
	for size := 1; size < headBytesMax; size = text.Buffered() + 1 {
		_, err := text.Peek(size)
		head, _ := text.Peek(text.Buffered())
		if err != nil {
			return head, err
		}
		if bytes.IndexByte(head[size-1:], '\n') < 0 {
			continue
		}
		if lines := head[:bytes.LastIndexByte(head, '\n')+1]; len(bytes.TrimSpace(lines)) > 0 {
			return lines, nil
		}
	}
	return text.Peek(headBytesMax)
}

// countRows estimates the rows of a text by its line ends outside quotes.
func countRows(text []byte) int {
	var newlines, returns int
	quoted := false
	for part := range bytes.SplitSeq(text, []byte(`"`)) {
		if !quoted {
			newlines += bytes.Count(part, []byte("\n"))
			returns += bytes.Count(part, []byte("\r"))
		}
		quoted = !quoted
	}
	return max(newlines, returns)
}

// readHead reads a head, and then fails with [errHeadEnds] if the file may go on.
func readHead(head []byte) io.Reader {
	if len(head) != headBytes && len(head) != headBytesMax {
		return bytes.NewReader(head)
	}
	return io.MultiReader(bytes.NewReader(head), reader(func([]byte) (int, error) { return 0, errHeadEnds }))
}
