package decode

import (
	"bytes"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
)

// lenient leaves repeated keys and the encoding of strings to [scanner], which refuses them only in the keys that it reads.
// So the other keys of a log shipper may hold anything well-formed, and a bad name in an array is the fault of one record.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// value is where a text has one JSON value. It has no slice, so that it is passed in registers, which nearly halves the time that
// a record takes.
type value struct {
	at, end int   // a malformed value goes on to the end of the text
	err     error // why the value is malformed
}

// tokens cuts a text into values. It is a [jsontext.Decoder] that does not copy the text, and that is reused, so that
// well-formed JSON is read without an allocation.
type tokens struct {
	decoder jsontext.Decoder
	input   bytes.Buffer // the one reader whose bytes a decoder uses in place
	data    []byte
	start   int // where in data the decoder began
}

var idleTokens = sync.Pool{New: func() any { return new(tokens) }}

// openTokens reads data from an offset on. The caller must close the result.
func openTokens(data []byte, start int) *tokens {
	t := idleTokens.Get().(*tokens)
	t.data, t.start = data, start
	t.input = *bytes.NewBuffer(data[start:])
	t.decoder.Reset(&t.input, lenient...)
	return t
}

func (t *tokens) close() { idleTokens.Put(t) }

// offset is where in the text the last token ended.
func (t *tokens) offset() int { return t.start + int(t.decoder.InputOffset()) }

// bracket steps over the bracket or brace that begins or ends an array or object.
func (t *tokens) bracket() error {
	_, err := t.decoder.ReadToken()
	return t.located(err)
}

// more reports whether the open array or object goes on. If it is malformed, the next read tells.
func (t *tokens) more() bool {
	next := t.decoder.PeekKind()
	return next != '}' && next != ']'
}

// next reads a key, or a whole value.
func (t *tokens) next() value {
	raw, err := t.decoder.ReadValue()
	end := t.offset()
	if err != nil {
		return t.rest(end, err)
	}
	return value{at: end - len(raw), end: end}
}

// rest returns the text from an offset on as a malformed value.
func (t *tokens) rest(at int, err error) value {
	return value{at: skipSpace(t.data, at), end: len(t.data), err: t.located(err)}
}

// member reads a key and its value. Whatever is malformed up to the colon is an error of the key.
func (t *tokens) member() (key, v value) {
	key = t.next()
	if key.err != nil {
		return key, v
	}
	v = t.next()
	switch {
	case v.err == nil:
	case v.at < v.end && t.data[v.at] == ':':
		v.at = skipSpace(t.data, v.at+1)
	default:
		key.err = v.err
	}
	return key, v
}

// located makes the offset of a syntax error count from the beginning of the text.
func (t *tokens) located(err error) error {
	if syntax, ok := err.(*jsontext.SyntacticError); ok {
		syntax.ByteOffset += int64(t.start)
	}
	return err
}

// depthMax bounds the nesting of a value in a record, and of an element of a bulk array.
const depthMax = 16

// tooDeepAt returns the offset in a well-formed value at which its nesting exceeds depthMax, or -1.
func tooDeepAt(raw []byte) int {
	if raw[0] != '{' && raw[0] != '[' || bytes.Count(raw, []byte("{"))+bytes.Count(raw, []byte("[")) <= depthMax {
		return -1
	}
	t := openTokens(raw, 0)
	defer t.close()
	for t.decoder.StackDepth() <= depthMax {
		if _, err := t.decoder.ReadToken(); err != nil { // the end of the value
			return -1
		}
	}
	return t.offset() - 1
}

// idleBuffers hold a string while it is unescaped, because [jsontext.AppendUnquote] cannot work in place.
var idleBuffers = sync.Pool{New: func() any { return new([]byte) }}

// unescape overwrites the inside of a well-formed string of valid UTF-8 with its value, and returns that. An escape is never
// shorter than what it stands for, so the value fits. ok is false for half a surrogate pair.
//
// A decoder that has passed the string looks at it again only for the JSON pointer of an error, which no fault uses.
func unescape(quoted []byte) (text []byte, ok bool) {
	buffer := idleBuffers.Get().(*[]byte)
	defer idleBuffers.Put(buffer)
	var err error
	*buffer, err = jsontext.AppendUnquote((*buffer)[:0], quoted)
	if err != nil {
		return nil, false
	}
	end := 1 + copy(quoted[1:], *buffer)
	return quoted[1:end:end], true
}

// skipSpace returns the offset of the first byte from at on that is not whitespace of JSON.
func skipSpace(data []byte, at int) int {
	for at < len(data) && isSpace(data[at]) {
		at++
	}
	return at
}

func isSpace(b byte) bool { return b == ' ' || b == '\n' || b == '\r' || b == '\t' }
