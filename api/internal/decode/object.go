package decode

import (
	"fmt"
	"slices"

	"headcount/internal/record"
)

// Field is one key of a small object, and how its value is read.
type Field struct {
	key      string
	read     func(s *scanner, v value)
	optional bool
	usage    string // if not "", the reason for which a wrong value, or none, is refused
}

// Object reads an object that has each of the fields once. advice follows the name of any other key in the fault,
// unless that key resembles the key of a field.
func Object(data []byte, advice string, fields ...Field) Fault {
	s, seen := scanner{data: data}, make([]bool, len(fields))
	s.object(func(key []byte, v value) {
		i := slices.IndexFunc(fields, func(f Field) bool { return f.key == string(key) })
		if i < 0 {
			if only := fields[0]; only.usage != "" { // any key is judged as the literal's first
				s.once(only.key, v, seen[0])
				s.wellFormed(v)
			}
			if meant := slices.IndexFunc(fields, func(f Field) bool { return Resembles(key, f.key) }); meant >= 0 {
				advice = DidYouMean(fields[meant].key)
			}
			s.failUnknown(v.at, key, advice)
			return
		}
		s.once(fields[i].key, v, seen[i])
		seen[i] = true
		fields[i].read(&s, v)
	})
	for i, f := range fields {
		switch {
		case seen[i] || f.optional:
		case f.usage != "":
			s.fail(len(data), "", f.usage)
		default:
			s.failMissing(f.key)
		}
	}
	return s.fault
}

// Optional returns a field that may be left out.
func (f Field) Optional() Field {
	f.optional = true
	return f
}

// Name is a string that follows the rules of a user ID or a segment title.
func Name(key string, into *string) Field { return Text(key, into, record.CheckName) }

// Text is a string. check, unless it is nil, returns why the value is refused, or "".
func Text(key string, into *string, check func(value []byte) (reason string)) Field {
	return Field{key: key, read: func(s *scanner, v value) {
		text := s.text(key, v)
		if check != nil {
			s.fail(v.at, key, check(text))
		}
		*into = string(text)
	}}
}

// Names is an array of at most so many names.
func Names(key string, most int, into *[]string) Field {
	return Field{key: key, read: func(s *scanner, list value) {
		s.elements(key, list, `must be an array, such as ["a","b"]`, func(n int, v value) {
			if n == most {
				s.fail(v.at, key, fmt.Sprintf("has more than %d names: send them in several requests", most))
			}
			*into = append(*into, string(s.name("a name", v)))
		})
	}}
}

// Literal is a number, true or false. take gets it as it is written, and reports
// whether it is good.
func Literal(key, usage string, take func(literal string) bool) Field {
	return Field{key: key, usage: usage, read: func(s *scanner, v value) {
		if s.wellFormed(v) && !take(string(s.raw(v))) {
			s.fail(v.at, "", usage)
		}
	}}
}

// IDs reads the body of a lookup: at most so many user IDs, which alias data. It is no [Field], because a Field allocates.
func IDs(data []byte, most int) (ids [][]byte, _ Fault) {
	const key = "IDs"
	s, seen := scanner{data: data}, false
	s.object(func(given []byte, list value) {
		if string(given) != key {
			advice := "the only key is " + key
			if Resembles(given, key) || Resembles(given, record.KeyID) {
				advice = DidYouMean(key)
			}
			s.failUnknown(list.at, given, advice)
		}
		s.once(key, list, seen)
		seen = true
		s.elements(key, list, `must be an array, such as ["u1","u2"]`, func(n int, v value) {
			if n == most {
				s.fail(v.at, key, fmt.Sprintf("names more than %d users: ask for %[1]d at most", most))
			}
			ids = append(ids, s.name("an ID", v))
		})
	})
	if !seen {
		s.failMissing(key)
	}
	return ids, s.fault
}
