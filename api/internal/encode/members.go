package encode

import (
	"mime"
	"strings"
	"unicode"
)

// Members appends a page of users. more says that there are further ones after the last.
func Members(dst []byte, ids []string, more bool) []byte {
	dst = array(append(dst, `{"users":`...), ids, func(dst []byte, id string) []byte {
		return append(Text(append(dst, `{"ID":`...), id), '}')
	})
	if !more {
		return append(dst, `,"next":null}`...)
	}
	return append(Text(append(dst, `,"next":`...), ids[len(ids)-1]), '}')
}

// Attachment returns the Content-Disposition of a file that is called after a name. Only its letters, digits and inner
// hyphens are kept, so the file is no path, no option of a command and not hidden, and the suffix gives its type.
func Attachment(name, suffix string) string {
	upTo := func(highest rune) string {
		return strings.TrimLeft(strings.Map(func(r rune) rune {
			if r <= highest && (r == '-' || unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit)) {
				return r
			}
			return '_'
		}, name)+suffix, "-_")
	}
	ascii, wide := upTo(unicode.MaxASCII), upTo(unicode.MaxRune)
	if wide == ascii {
		return `attachment; filename="` + ascii + `"`
	}
	// curl reads only the plain parameter.
	return mime.FormatMediaType("attachment", map[string]string{"filename": wide}) + `; filename="` + ascii + `"`
}
