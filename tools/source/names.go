package source

import (
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"headcount/internal/csvsafe"
	"headcount/internal/record"
)

const byteOrderMark = "\ufeff"

// isInvisible reports whether a character has no width, as byte order marks and marks of direction have. The tags that
// end the emoji of some flags, and the signs before Arabic numbers, are of the same category but show.
func isInvisible(r rune) bool {
	return r >= '\u00ad' && r <= '\uffff' && unicode.In(r, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point) &&
		!unicode.Is(unicode.Prepended_Concatenation_Mark, r)
}

// isStray reports whether an invisible character has no use within a word. Persian, Indic scripts and emoji need the joiners.
func isStray(r rune) bool { return isInvisible(r) && !unicode.Is(unicode.Join_Control, r) }

// trim cuts the spaces and invisible characters around a text.
func trim(text string) string {
	if n := len(text); n == 0 || min(text[0], text[n-1]) > ' ' && max(text[0], text[n-1]) < utf8.RuneSelf {
		return text
	}
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || isInvisible(r) })
}

// noValue reports whether a text is what spreadsheets, databases and programs write where there is none.
func noValue(text string) bool {
	switch text {
	case `\N`, "NULL", "null", "(null)", "None", "NaN", "nan", "NaT", "<NA>", "<nil>",
		"#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NUM!", "#NULL!", "#SPILL!", "#CALC!", "#ERROR!":
		return true
	}
	return false
}

func isSheetError(text string) bool { return strings.HasPrefix(text, "#") && noValue(text) }

// placeholders are what programs send for a user without an ID, and what people write below a list.
var placeholders = func() map[string]bool {
	all := map[string]bool{}
	add := func(ids ...string) {
		for _, id := range ids {
			all[id], all[strings.ToLower(id)], all[strings.ToUpper(id)] = true, true, true
		}
	}
	const noAdvertisingID = "00000000-0000-0000-0000-000000000000"
	add("NA", "N/A", "Nil", "Null", "None", "NaN", "Unknown", "Anonymous", "Guest", "(not set)", "-")
	add("Undefined", "[object Object]", "(null)", noAdvertisingID, strings.ReplaceAll(noAdvertisingID, "-", ""))
	add("Total", "Totals", "Subtotal", "Grand Total", "Grand total")
	for _, text := range []string{"", "null", "undefined", noAdvertisingID} {
		a, b, c := md5.Sum([]byte(text)), sha1.Sum([]byte(text)), sha256.Sum256([]byte(text))
		for _, sum := range [][]byte{a[:], b[:], c[:]} {
			add(hex.EncodeToString(sum), base64.StdEncoding.EncodeToString(sum))
		}
	}
	return all
}()

// name reads the ID or a title.
func (f *File) name(found *Found, r *rawRecord, what role, written string, isText bool) string {
	text := written
	if !f.Verbatim {
		if text = trim(text); len(text) < len(written) && text != "" {
			if text == strings.TrimSpace(written) {
				found.Trimmed++
			} else {
				f.Notes.cleaned(written, text)
			}
		}
	}
	if r.mayBeHalved && strings.ContainsRune(text, utf8.RuneError) {
		found.refuse(problemSurrogate)
	}
	isExact := r.isExact[what]
	if r.mayHaveApostrophe {
		name := csvsafe.FromPlain(text)
		isExact = name != text && !strings.ContainsAny(name[len(name)-1:], "'>") // not '+4915100' or '@Ann <ann@example.com>
		text = name
	}
	if !f.Verbatim && !isExact && text != "" {
		found.refuse(f.doubtName(what, text, isText))
	}
	return text
}

// doubtName returns why a text may not be the name that is meant, or "".
func (f *File) doubtName(what role, text string, isText bool) string {
	switch plain := isPlain(text); {
	case !isText && noValue(text):
		return fmt.Sprintf("its %s is %s, which stands for no value: use --verbatim if it is a real name", what, text)
	case plain && what == roleID:
		return doubtWord(text)
	case plain && text != "undefined":
	case !utf8.ValidString(text):
		return problemNotUTF8
	case !isASCII(text) && strings.ContainsFunc(text, isStray):
		return fmt.Sprintf("its %s %+.130q has an invisible character within it, so it differs from the name that it looks like: correct the file, or say --verbatim", what, text)
	case !isText && text[0] == '\'':
		return fmt.Sprintf("its %s begins with an apostrophe: if the file was exported for spreadsheets, rename the ID column back to 'id (with the apostrophe); if it is part of the name, say --verbatim", what)
	case what == roleID:
		return cmp.Or(doubtWord(text), f.doubtForm(text))
	case text == "undefined", text == "[object Object]":
		return "its segment is a placeholder that programs write for a missing value: use --verbatim if it is a real title"
	case isWrapped(text):
		return "its segment is in quotes or in markup: write only the title, or say --verbatim if the cluster has the title in this form"
	}
	return ""
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// doubtWord returns why an ID may be nobody's, or "".
func doubtWord(id string) string {
	switch {
	case placeholders[id], noValue(id):
		return "its ID is a placeholder that stands for no user, or the hash of one: leave such records out with --where, or say --verbatim if it is a real ID"
	case !strings.ContainsFunc(id, isDigitOrAt) && mayNameIDs(id):
		return "its ID looks like the name of a column: if this line names the columns, leave out --header or delete the lines above it; if it is an ID, say --verbatim"
	}
	return ""
}

func isDigitOrAt(r rune) bool { return r >= '0' && r <= '9' || r == '@' }

// doubtForm returns why an ID that is not plain may not be that of one user, or "".
func (f *File) doubtForm(id string) string {
	const orVerbatim = ", or say --verbatim if the cluster has the ID in this form"
	switch {
	case isTableLine(id):
		return "its ID looks like a line that a program adds to a table: save the table as CSV, as with psql --csv" + orVerbatim
	case isGrouped(id):
		return "its ID is a number with separators: write only its digits" + orVerbatim
	case mayListIDs(id) && !isPhoneNumber(id), strings.Trim(id, ",;|") != id:
		return "its ID looks like a list, or like several fields: write each ID in a record of its own, or name the fields with --columns or --header" + orVerbatim
	case isDecorated(id):
		return "its ID has something around it, such as a name, quotes or a bullet: write only the ID" + orVerbatim
	case !f.LowerCase && strings.ContainsFunc(id, unicode.IsUpper) && isAddress(id):
		return "its ID is an address with capitals, which is another user than the same address in lower case, also for opt-outs and erasures: say --lower-case" + orVerbatim
	}
	return ""
}

// mayListIDs allows for IDs such as oauth2|github|17, {3F2504E0-4F89} and Lovelace, Ada.
func mayListIDs(id string) bool {
	gaps := 0
	for i := range len(id) {
		if c := id[i]; c == ',' || c == ';' {
			return listSeparator(id) != ""
		} else if c == '|' || c == ' ' {
			gaps++
		}
	}
	return gaps > 2
}

// CheckNames gives a record a problem if the cluster would refuse its ID or its segment.
func CheckNames(f *Found) {
	f.refuse(nameProblem(roleID, f.ID, f.Remove))
	f.refuse(nameProblem(roleSegment, f.Segment, f.Remove))
}

// nameProblem returns why the cluster would refuse a name, or "".
func nameProblem(what role, name string, remove bool) string {
	reason := record.CheckName([]byte(name))
	if reason == "" {
		reason = record.CheckUse([]byte(name), remove)
	}
	switch reason {
	case "":
		return ""
	case record.ReasonNameUTF8:
		return problemNotUTF8
	}
	return fmt.Sprintf("its %s %s", what, reason)
}
