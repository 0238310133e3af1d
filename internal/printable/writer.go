package printable

import (
	"io"
	"slices"
	"sync"
	"unicode/utf8"
)

// NewWriter returns a writer that escapes as [Line] does, but keeps line feeds and tabs. It is safe for concurrent use, and
// each write is one write to the destination.
func NewWriter(to io.Writer) io.Writer { return &writer{to: to} }

// Exact returns the destination of a writer from [NewWriter], and any other writer as it is. It is for data that programs
// read, and for drawing on a terminal.
func Exact(w io.Writer) io.Writer {
	if escaping, ok := w.(*writer); ok {
		return escaping.to
	}
	return w
}

type writer struct {
	mu    sync.Mutex
	to    io.Writer
	begun []byte // the first bytes of a character that the next write completes
}

func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := slices.Concat(w.begun, p)
	whole := wholeCharacters(text)
	w.begun = text[whole:]
	if _, err := w.to.Write(appendEscaped(make([]byte, 0, whole), text[:whole], "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// wholeCharacters returns the length of a text without an unfinished character at its end.
func wholeCharacters(text []byte) int {
	for i := max(0, len(text)-utf8.UTFMax+1); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			return i
		}
	}
	return len(text)
}
