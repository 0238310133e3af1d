package decode

import (
	"fmt"
	"slices"

	"headcount/internal/record"
)

// Field is one key of a small object, and how its value is read.
type Field struct {
	key      string
	read     func(s *scanner)
	optional bool
	usage    string // if not "", the reason for which a wrong value, or none, is refused
}

// Object reads an object that has each of the fields once. advice follows the name of any other key in the fault,
// unless that key resembles the key of a field.
func Object(data []byte, advice string, fields ...Field) Fault {
	s, seen := scanner{data: data}, make([]bool, len(fields))
	s.object(func(key []byte) {
		i := slices.IndexFunc(fields, func(f Field) bool { return f.key == string(key) })
		if i < 0 {
			start := s.at
			if only := fields[0]; only.usage != "" { // any key is judged as the literal's first
				s.once(only.key, seen[0])
				s.skipValue(0)
			}
			if meant := slices.IndexFunc(fields, func(f Field) bool { return Resembles(key, f.key) }); meant >= 0 {
				advice = DidYouMean(fields[meant].key)
			}
			s.failUnknown(start, key, advice)
			return
		}
		s.once(fields[i].key, seen[i])
		seen[i] = true
		fields[i].read(&s)
	})
	for i, f := range fields {
		switch {
		case seen[i] || f.optional:
		case f.usage != "":
			s.fail("", f.usage)
		default:
			s.fail(f.key, reasonMissing)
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
	return Field{key: key, read: func(s *scanner) {
		start := s.at
		value := s.text(key)
		if check != nil {
			s.failAt(start, key, check(value)) // no reason is no fault
		}
		*into = string(value)
	}}
}

// Names is an array of at most so many names.
func Names(key string, most int, into *[]string) Field {
	return arrayOf(key, most, func(s *scanner) { *into = append(*into, string(s.name("a name"))) })
}

// Texts is an array of at most so many strings, which need not be names. They alias the object's data.
func Texts(key string, most int, into *[][]byte) Field {
	return arrayOf(key, most, func(s *scanner) {
		if *into == nil {
			*into = make([][]byte, 0, min(most, len(s.data)/len(`"",`)))
		}
		*into = append(*into, s.text("a name"))
	})
}

func arrayOf(key string, most int, readName func(*scanner)) Field {
	return Field{key: key, read: func(s *scanner) {
		if !s.take('[') {
			s.fail(key, `must be an array, such as ["a","b"]`)
		}
		s.space()
		for count, more := 0, !s.take(']'); more && !s.failed(); count++ {
			if count == most {
				s.fail(key, fmt.Sprintf("has more than %d names: send them in several requests", most))
			}
			s.space()
			readName(s)
			s.space()
			if more = s.take(','); !more && !s.take(']') {
				s.fail("", "a comma or a closing bracket must follow the name")
			}
		}
	}}
}

// Literal is a number, true or false. take gets it as it is written, and reports
// whether it is good.
func Literal(key, usage string, take func(literal string) bool) Field {
	return Field{key: key, usage: usage, read: func(s *scanner) {
		start := s.at
		if s.skipValue(0); !take(string(s.data[start:s.at])) {
			s.failAt(start, "", usage)
		}
	}}
}

// IDs reads the body of a lookup: at most so many user IDs, which alias data. It is no [Field], because a Field allocates.
func IDs(data []byte, most int) (ids [][]byte, _ Fault) {
	const key = "IDs"
	s, seen := scanner{data: data}, false
	s.object(func(given []byte) {
		if string(given) != key {
			advice := "the only key is " + key
			if Resembles(given, key) || Resembles(given, record.KeyID) {
				advice = DidYouMean(key)
			}
			s.failUnknown(s.at, given, advice)
		}
		s.once(key, seen)
		if seen = true; !s.take('[') {
			s.fail(key, `must be an array, such as ["u1","u2"]`)
		}
		s.space()
		for more := !s.take(']'); more && !s.failed(); {
			if s.space(); len(ids) == most {
				s.fail(key, fmt.Sprintf("names more than %d users: ask for %[1]d at most", most))
			}
			ids = append(ids, s.name("an ID"))
			s.space()
			if more = s.take(','); !more && !s.take(']') {
				s.fail("", "a comma or a closing bracket must follow the ID")
			}
		}
	})
	if !seen {
		s.fail(key, reasonMissing)
	}
	return ids, s.fault
}
