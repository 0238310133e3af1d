package api

import (
	"slices"
	"strings"

	"headcount/internal/schema"
)

const (
	nameBytesMax = schema.NameBytesMax

	reasonNamePercent = "has a % that two hexadecimal digits do not follow: write a percent sign as %25"
)

// checkName returns why name cannot be a user ID or a segment title, or "".
func checkName(name []byte) string { return schema.CheckName(name) }

// decodeNames reads an object that has a name for each of these keys, and no more.
func decodeNames(data []byte, keys ...string) ([][]byte, fault) {
	names := make([][]byte, len(keys))
	s := scanner{data: data}
	s.object(func(key []byte) {
		if i := slices.Index(keys, string(key)); i < 0 {
			s.fail("", "there is an unknown key: give "+strings.Join(keys, " and ")+", written exactly so")
		} else {
			s.once(keys[i], names[i] != nil)
			names[i] = s.name(keys[i])
		}
	})
	for i, name := range names {
		if name == nil {
			s.fail(keys[i], reasonMissing)
		}
	}
	return names, s.fault
}

// unescapePath appends one part of a raw path to dst with its percent-escapes
// decoded. A plus sign is a plus sign.
func unescapePath(dst, raw []byte) ([]byte, bool) {
	for i := 0; i < len(raw); i++ {
		b := raw[i]
		if b == '%' {
			if i+2 >= len(raw) {
				return dst, false
			}
			high, low := hexDigit(raw[i+1]), hexDigit(raw[i+2])
			if high > 15 || low > 15 {
				return dst, false
			}
			b = high<<4 | low
			i += 2
		}
		dst = append(dst, b)
	}
	return dst, true
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

// hexDigit returns the value of a hexadecimal digit, or 255.
func hexDigit(b byte) byte {
	switch {
	case isDigit(b):
		return b - '0'
	case b >= 'a' && b <= 'f':
		return b - 'a' + 10
	case b >= 'A' && b <= 'F':
		return b - 'A' + 10
	default:
		return 255
	}
}
