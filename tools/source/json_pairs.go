package source

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
)

// lenient lets through repeated keys and invalid UTF-8, which matter only in the fields that are read.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

var (
	errNoObject    = errors.New("it is not a JSON object")
	errAfterObject = errors.New("something follows the end of the object")
)

// cutter cuts objects into their keys and values. Decoding one into a map takes several times as long, and hides a key that is
// repeated. A cutter is reused, so that it allocates nothing for a well-formed object.
type cutter struct {
	decoder jsontext.Decoder
	input   bytes.Buffer // the one reader whose bytes a decoder uses in place
}

// appendPairs appends the keys and values of an object by turns, as they are written. They alias the object.
func (c *cutter) appendPairs(pairs [][]byte, object []byte) ([][]byte, error) {
	c.input = *bytes.NewBuffer(object)
	d := &c.decoder
	d.Reset(&c.input, lenient...)
	if d.PeekKind() != '{' {
		return pairs, errNoObject
	}
	_, _ = d.ReadToken() // the brace that was peeked at
	for d.PeekKind() != '}' {
		value, err := d.ReadValue()
		if err != nil {
			return pairs, err
		}
		end := int(d.InputOffset())
		pairs = append(pairs, object[end-len(value):end]) // value itself is valid only until the next read
	}
	if _, err := d.ReadToken(); err != nil {
		return pairs, err
	}
	if len(bytes.TrimLeft(object[d.InputOffset():], " \t\r\n")) > 0 {
		return pairs, errAfterObject
	}
	return pairs, nil
}
