package source

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"headcount/internal/record"
)

// Names that encoding/json would replace by another user's.
const (
	problemNotUTF8   = "it is not valid UTF-8: save the file as UTF-8"
	problemSurrogate = "it has half a surrogate pair: escape a character above U+FFFF as two halves"
)

// objects reads memberships from objects, whose fields are known as the columns of a table are.
type objects struct {
	file   *File
	cutter cutter

	// Of the last object.
	pairs  [][]byte // keys and values by turns, as they are written
	keys   []string // as they are written
	names  []string // of its fields, sorted, each once
	values []int    // for each name, where its value is in pairs
	at     layout   // where the roles are among the names
	twice  error
	doubt  error
	sieve  sieve

	omitted    []*sieveColumn // statuses that this object or the first one lacks: see [objects.doubtOmitted]
	isCompared bool           // omitted is up to date for names
}

const exampleObject = `{"ID":"u1","segment":"sports","expiredSegment":1830000000}`

func (o *objects) decode(r *rawRecord, object []byte, line int) {
	if r.line, r.empty = line, len(bytes.TrimSpace(object)) == 0; !r.empty {
		problem := o.read(object, r)
		r.problem = cmp.Or(problem, r.problem)
	}
	if o.doubt != nil { // the conditions may have missed their field
		r.doubt, r.unwanted = o.doubt, false
	}
}

// read returns why an object is no record, or "".
func (o *objects) read(object []byte, r *rawRecord) (problem string) {
	var err error
	o.pairs, err = o.cutter.appendPairs(o.pairs[:0], object)
	if err != nil {
		return fmt.Sprintf("it is not a membership (%v): write %s", err, exampleObject)
	}
	o.find()
	if o.twice != nil {
		return o.twice.Error()
	}
	defer o.sift(r) // a record that is not wanted may have any value
	for what, at := range o.at {
		if at >= 0 {
			if problem := r.set(role(what), o.value(at)); problem != "" {
				return problem
			}
		}
	}
	r.noExpiry = o.at[roleExpiry] < 0 && o.at[roleLifetime] < 0
	if o.at[roleID] < 0 {
		return fmt.Sprintf("it has no field with the ID, only the fields %.200q: write %s, or name the fields with --columns", o.names, exampleObject)
	}
	return ""
}

func (o *objects) sift(r *rawRecord) {
	o.sieve.sift(r, len(o.names), o.text)
	o.doubtOmitted(r)
}

// find finds the roles of the fields, unless they have the keys that the last object's had.
func (o *objects) find() {
	same := 2*len(o.keys) == len(o.pairs) && o.names != nil
	for i := 0; same && i < len(o.keys); i++ {
		same = o.keys[i] == string(o.pairs[2*i])
	}
	if same {
		return
	}
	o.keys, o.values = o.keys[:0], o.values[:0]
	values, repeated := map[string]int{}, map[string]bool{}
	for i := 0; i < len(o.pairs); i += 2 {
		name, _ := textOf(roleID, o.pairs[i]) // one that cannot be read has no role
		repeated[name] = values[name] > 0
		o.keys, values[name] = append(o.keys, string(o.pairs[i])), i+1
	}
	if names := slices.Sorted(maps.Keys(values)); names == nil || o.twice != nil || !slices.Equal(names, o.names) {
		if o.at, o.twice = o.file.findColumns(names); o.twice == nil {
			o.doubt = cmp.Or(o.file.took(names, o.at), o.file.doubtSpelling(names))
		}
		o.names, o.sieve, o.isCompared = names, o.file.newSieve(names, o.at), false
	}
	for i, name := range o.names {
		o.values = append(o.values, values[name])
		if repeated[name] && (slices.Contains(o.at[:], i) || slices.Contains(o.file.whereColumns(), name)) {
			o.twice = fmt.Errorf("it has the field %q twice: give it once", name)
		}
	}
}

func (o *objects) value(at int) []byte { return o.pairs[o.values[at]] }

// text returns a field's value, or its JSON if that is not one value.
func (o *objects) text(at int) string {
	value := o.value(at)
	if value[0] != '{' && value[0] != '[' {
		if text, problem := textOf(roleID, value); problem == "" {
			return text
		}
	}
	return string(value)
}

// set takes the value of a field, and returns why it cannot be read, or "".
func (r *rawRecord) set(what role, value json.RawMessage) (problem string) {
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
			if seconds, ok := record.Seconds(string(value)); ok {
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
