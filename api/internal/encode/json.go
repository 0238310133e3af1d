// Package encode writes the bodies of replies: JSON, and CSV for spreadsheets. JSON strings are written by [Text],
// so a title has the same bytes in every reply. The types of package feed, which webhooks share, are left to encoding/json.
package encode

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Text appends text as a JSON string. Bytes that are not UTF-8 would make the
// reply invalid, so they become U+FFFD.
func Text(dst []byte, text string) []byte {
	if isPlain(text) {
		return append(append(append(dst, '"'), text...), '"')
	}
	if !utf8.ValidString(text) {
		text = strings.ToValidUTF8(text, "\uFFFD")
	}
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for i := range len(text) {
		switch b := text[i]; {
		case b == '"' || b == '\\':
			dst = append(dst, '\\', b)
		case b < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '"')
}

// isPlain reports whether a text is ASCII that needs no escape.
func isPlain(text string) bool {
	for i := range len(text) {
		if b := text[i]; b < ' ' || b >= utf8.RuneSelf || b == '"' || b == '\\' {
			return false
		}
	}
	return true
}

// options leave what a marshaler has written as it is.
var options = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))

// JSON returns a value as one line, by encoding/json. It panics if that cannot marshal the value's type.
func JSON(value any) []byte {
	line, err := jsonv2.Marshal(value, options)
	if err != nil {
		panic(err)
	}
	return append(line, '\n')
}

// String and Strings are written like [Text] by encoding/json, whose own escapes differ. Nil is an empty array.
type (
	String  string
	Strings []string
)

// MarshalJSON implements [json.Marshaler].
func (s String) MarshalJSON() ([]byte, error) { return Text(nil, string(s)), nil }

// MarshalJSON implements [json.Marshaler].
func (s Strings) MarshalJSON() ([]byte, error) { return array(nil, s, Text), nil }

func array[T any](dst []byte, elements []T, appendOne func([]byte, T) []byte) []byte {
	dst = append(dst, '[')
	for i, element := range elements {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendOne(dst, element)
	}
	return append(dst, ']')
}

func appendInt(dst []byte, n int64) []byte { return strconv.AppendInt(dst, n, 10) }

// Number appends some text, such as a key, and a number.
func Number(dst []byte, before string, n int64) []byte { return appendInt(append(dst, before...), n) }
