package encode

import (
	"fmt"
	"io"
	"strconv"

	"headcount/internal/csvsafe"
	"headcount/node"
)

// HistoryFile encodes the history of many segments as csv, spreadsheet or ndjson, with a line for each tick and segment. It holds
// one part at a time, and returns [io.EOF] only after the last.
type HistoryFile struct {
	format string
	next   node.HistoryParts
	more   bool   // parts follow the one that is in text
	text   []byte // of one part
	sent   int    // bytes of text
}

// NewHistoryFile reads the first part at once, so that a request that cannot be answered still gets a status that says so.
func NewHistoryFile(format string, next node.HistoryParts) (*HistoryFile, error) {
	const columns = "at,title,usersCount,countedAt\n"
	header := map[string]string{"csv": columns, "spreadsheet": "\uFEFF" + columns}[format]
	f := &HistoryFile{format: format, next: next, text: []byte(header)}
	return f, f.appendPart()
}

func (f *HistoryFile) Read(p []byte) (int, error) {
	for f.sent == len(f.text) {
		if !f.more {
			return 0, io.EOF
		}
		f.text, f.sent = f.text[:0], 0
		if err := f.appendPart(); err != nil { // not wrapped: the EOF of a lost connection must not pass for the end of the file
			return 0, fmt.Errorf("the history is incomplete: %v", err)
		}
	}
	n := copy(p, f.text[f.sent:])
	f.sent += n
	return n, nil
}

// Close implements [io.Closer]. A file holds nothing but memory.
func (f *HistoryFile) Close() error { return nil }

// BufferBytes returns the memory that the file holds, and as much again for the shards' replies from which it makes a part.
func (f *HistoryFile) BufferBytes() int { return 2 * cap(f.text) }

func (f *HistoryFile) appendPart() error {
	part, more, err := f.next()
	if err != nil {
		return err
	}
	f.more = more
	for _, tick := range part {
		f.appendTick(tick)
	}
	return nil
}

// appendTick encodes only once what the lines of a tick have in common.
func (f *HistoryFile) appendTick(tick node.TickCounts) {
	before, name, between, after := rfc3339(tick.At)+",", csvsafe.AppendPlain, ",", ",\n"
	if tick.CountedAt != 0 {
		after = "," + rfc3339(tick.CountedAt) + "\n"
	}
	switch f.format {
	case "spreadsheet":
		name = csvsafe.AppendCell
	case "ndjson":
		before, name, between, after = fmt.Sprintf(`{"at":%d,"title":`, tick.At), Text, `,"usersCount":`, "}\n"
		if tick.CountedAt != 0 {
			after = fmt.Sprintf(`,"countedAt":%d}`+"\n", tick.CountedAt)
		}
	}
	text := f.text
	for i, title := range tick.Titles {
		text = append(name(append(text, before...), title), between...)
		text = append(strconv.AppendInt(text, tick.Counts[i], 10), after...)
	}
	f.text = text
}
