package source

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"headcount/internal/schema"
)

// Names that encoding/json would replace by another user's.
const (
	problemNotUTF8   = "it is not valid UTF-8: save the file as UTF-8"
	problemSurrogate = "it has half a surrogate pair: escape a character above U+FFFF as two halves"
)

// objects reads memberships from objects, whose fields are known as the columns of a table are.
type objects struct {
	file   *File
	unread unread

	fields map[string]json.RawMessage // of the last object
	names  []string                   // theirs
	at     layout                     // where they are
	twice  error
	sieve  sieve
}

const exampleObject = `{"ID":"u1","segment":"sports","expiredSegment":1830000000}`

func (o *objects) decode(object []byte, line int) record {
	r := record{line: line, empty: len(bytes.TrimSpace(object)) == 0}
	if !r.empty {
		r.problem = o.read(object, &r)
	}
	return r
}

// read returns why an object is no record, or "".
func (o *objects) read(object []byte, r *record) (problem string) {
	clear(o.fields)
	if err := json.Unmarshal(object, &o.fields); err != nil {
		if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
			err = errors.New("it is no object")
		}
		return fmt.Sprintf("it is not a membership (%v): write %s", err, exampleObject)
	}
	o.find()
	defer o.sieve.sift(r, o.text) // a record that is not wanted may have any problem
	if o.twice != nil {
		return o.twice.Error()
	}
	if name := o.repeated(object); name != "" {
		return fmt.Sprintf("it has the field %q twice: give it once", name)
	}
	for what, at := range o.at {
		if at >= 0 {
			if problem := r.set(role(what), o.fields[o.names[at]]); problem != "" {
				return problem
			}
		}
	}
	r.noExpiry = o.at[roleExpiry] < 0 && o.at[roleLifetime] < 0
	switch f := o.file; {
	case o.at[roleID] < 0:
		return fmt.Sprintf("it has no field with the ID, but %.200q: write %s, or name the fields with --columns", o.names, exampleObject)
	case f.mayMissExpiry(o.at):
		for i, name := range o.names {
			if !slices.Contains(o.at[:], i) {
				o.unread.look(f, name, string(bytes.Trim(o.fields[name], `"`)))
			}
		}
	case r.noExpiry && len(o.names) > o.at.found() && o.at[roleRemove] < 0 && f.Expiry == 0 && isOpen(f.Columns, roleExpiry):
		// The API refuses such a record, but files have other fields for good reasons.
		f.Notes.warn(warnUnreadExpiry, "it has no expiry, and not all of its fields %.200q are read: if one is the expiry, name it with --columns ID,SEGMENT,EXPIRY", o.names)
	}
	return ""
}

// find finds the roles of the fields, unless they have the names that the last object's had.
func (o *objects) find() {
	same := len(o.names) == len(o.fields) && o.names != nil
	for _, name := range o.names {
		_, found := o.fields[name]
		same = same && found
	}
	if !same {
		o.names = slices.Sorted(maps.Keys(o.fields))
		if o.at, o.twice = o.file.findColumns(o.names); o.twice == nil {
			o.file.took(o.names, o.at)
		}
		o.sieve = o.file.newSieve(o.names, o.at, true)
	}
}

// text returns a field's value, or its JSON if that is not one value.
func (o *objects) text(at int) string {
	value := o.fields[o.names[at]]
	if value[0] != '{' && value[0] != '[' {
		if text, problem := textOf(roleID, value); problem == "" {
			return text
		}
	}
	return string(value)
}

// repeated returns a field with a role or a condition that a well-formed object has twice, or "". encoding/json keeps the last.
func (o *objects) repeated(object []byte) string {
	colons := len(o.fields)
	for _, value := range o.fields {
		colons += bytes.Count(value, []byte(":"))
	}
	if colons == bytes.Count(object, []byte(":")) { // nothing was dropped
		return ""
	}
	decoder, seen := json.NewDecoder(bytes.NewReader(object)), map[string]bool{}
	_, err := decoder.Token() // the brace
	for err == nil && decoder.More() {
		key, _ := decoder.Token() // an error shows in Decode too
		name, _ := key.(string)
		if seen[name] && (slices.Contains(o.at[:], slices.Index(o.names, name)) || slices.Contains(o.file.whereColumns(), name)) {
			return name
		}
		seen[name], err = true, decoder.Decode(new(json.RawMessage))
	}
	return ""
}

// set takes the value of a field, and returns why it cannot be read, or "".
func (r *record) set(what role, value json.RawMessage) (problem string) {
	if what != roleSegment || value[0] != '[' {
		r.texts[what], problem = textOf(what, value)
		r.isText[what] = value[0] == '"'
		return problem
	}
	var elements []json.RawMessage
	if err := json.Unmarshal(value, &elements); err != nil {
		return "its list of segments cannot be read: " + err.Error()
	}
	r.listed, r.titles = true, make([]string, len(elements))
	for i, element := range elements {
		if r.titles[i], problem = textOf(what, element); problem != "" {
			return problem
		}
	}
	return ""
}

// textOf returns a string, or a number or a truth value as it is written. null is empty.
func textOf(what role, value json.RawMessage) (text, problem string) {
	switch first := value[0]; {
	case first == '{' || first == '[':
		return "", fmt.Sprintf("its %s is not one value: write a string or a number", what)
	case first == 'n':
		return "", ""
	case first != '"':
		// A program has written the exponent, so no digit is lost.
		if (what == roleExpiry || what == roleLifetime) && bytes.ContainsAny(value, "Ee") {
			if seconds, ok := schema.Seconds(string(value)); ok {
				return strconv.FormatInt(seconds, 10), ""
			}
		}
		return string(value), ""
	case !utf8.Valid(value):
		return "", problemNotUTF8
	case bytes.IndexByte(value, '\\') < 0:
		return string(value[1 : len(value)-1]), ""
	}
	if err := json.Unmarshal(value, &text); err != nil {
		return "", fmt.Sprintf("its %s cannot be read: %v", what, err)
	}
	if replaced(value, text) {
		return "", problemSurrogate
	}
	return text, ""
}

// replaced reports whether names have more replacement characters than the text that they come
// from: encoding/json puts one in place of half a surrogate pair.
func replaced(text []byte, names string) bool {
	const replacement = string(utf8.RuneError)
	n := strings.Count(names, replacement)
	return n > 0 && n > bytes.Count(text, []byte(replacement))+bytes.Count(bytes.ToLower(text), []byte(`\ufffd`))
}
