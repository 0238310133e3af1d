package record

import (
	"unicode"
	"unicode/utf8"
)

// NameBytesMax bounds a user ID and a segment title.
const NameBytesMax = 128

// The reasons for which a name is refused.
const (
	ReasonNameEmpty   = "is empty: use 1 to 128 bytes"
	ReasonNameLong    = "is longer than 128 bytes: use a shorter one, such as a hash of it"
	ReasonNameUTF8    = "is not valid UTF-8: send UTF-8"
	ReasonNameControl = "holds a control character: remove it"
	ReasonNameDots    = "must not be . or .., which clients remove from paths: use another name"
)

// CheckName returns why name cannot be a user ID or a segment title, or "".
func CheckName(name []byte) string {
	if len(name) == 0 {
		return ReasonNameEmpty
	}
	if len(name) > NameBytesMax {
		return ReasonNameLong
	}
	for i, b := range name {
		if b >= utf8.RuneSelf {
			return checkWideName(name[i:])
		}
		if b < ' ' || b == 0x7f {
			return ReasonNameControl
		}
	}
	return ""
}

// checkWideName checks the rest of a name from its first byte outside ASCII.
func checkWideName(name []byte) string {
	for len(name) > 0 {
		r, n := utf8.DecodeRune(name)
		switch {
		case r == utf8.RuneError && n == 1:
			return ReasonNameUTF8
		case r < ' ' || (r >= 0x7f && r < 0xa0):
			return ReasonNameControl
		}
		name = name[n:]
	}
	return ""
}

// CheckUse returns why a record cannot have a name that [CheckName] accepts, or "". Clients tidy . and .. away, so
// that DELETE /users/u1/segments/.. would erase the user. Such names cannot be written, but those that exist can be
// read and removed.
func CheckUse(name []byte, remove bool) string {
	if !remove && (string(name) == "." || string(name) == "..") {
		return ReasonNameDots
	}
	return ""
}

// IsPadded reports whether a name begins or ends with a space of any kind.
func IsPadded(name []byte) bool {
	if n := len(name); n == 0 || min(name[0], name[n-1]) > ' ' && max(name[0], name[n-1]) < utf8.RuneSelf {
		return false
	}
	first, _ := utf8.DecodeRune(name)
	last, _ := utf8.DecodeLastRune(name)
	return unicode.IsSpace(first) || unicode.IsSpace(last)
}
