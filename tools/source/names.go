package source

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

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

// placeholders are what programs send for a user without an ID. An ID that maps to false may also be a real user's.
var placeholders = func() map[string]bool {
	all := map[string]bool{}
	add := func(surely bool, ids ...string) {
		for _, id := range ids {
			all[id], all[strings.ToLower(id)], all[strings.ToUpper(id)] = surely, surely, surely
		}
	}
	const noAdvertisingID = "00000000-0000-0000-0000-000000000000"
	add(false, "NA", "N/A", "Nil", "Null", "None", "NaN", "Unknown", "Anonymous", "Guest", "(not set)", "-")
	add(true, "Undefined", "[object Object]", "(null)", noAdvertisingID, strings.ReplaceAll(noAdvertisingID, "-", ""))
	for _, text := range []string{"", "null", "undefined", noAdvertisingID} {
		a, b, c := md5.Sum([]byte(text)), sha1.Sum([]byte(text)), sha256.Sum256([]byte(text))
		for _, sum := range [][]byte{a[:], b[:], c[:]} {
			add(true, hex.EncodeToString(sum), base64.StdEncoding.EncodeToString(sum))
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
		switch {
		case !isText && noValue(text):
			found.refuse(fmt.Sprintf("its %s is %s, which stands for no value: use --verbatim if it is a real name", what, text))
		case what == roleSegment && (text == "undefined" || text == "[object Object]"):
			f.Notes.warn(warnPlaceholderTitle, "the segment %q may stand for no value, and is taken for a title: --where leaves such records out", text)
		case f.Notes.wants(warnInvisible) && !isASCII(text) && strings.ContainsFunc(text, isStray):
			f.Notes.warn(warnInvisible, "the %s %+.130q has an invisible character within it, so it differs from the name that it looks like: correct the file if both names are meant to be the same", what, text)
		}
	}
	if r.mayBeHalved && strings.ContainsRune(text, utf8.RuneError) {
		found.refuse(problemSurrogate)
	}
	if r.mayHaveApostrophe {
		text = fromSheetText(text)
	}
	if !isText && !f.Verbatim && strings.HasPrefix(text, "'") {
		f.Notes.warn(warnApostrophe, "the %s %.130q keeps its apostrophe: if the file was exported with --for-spreadsheets, rename the ID column back to 'id (with the apostrophe)", what, text)
	}
	return text
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// doubtID refuses an ID that is nobody's, and warns of one that may be nobody's or several users'.
func (f *File) doubtID(found *Found) {
	switch surely, perhaps := placeholders[found.ID]; {
	case found.Problem != "":
	case surely:
		found.refuse("its ID is a placeholder that programs write for a user without one, or the hash of such a placeholder: use --verbatim if it is a real ID")
	case perhaps || noValue(found.ID):
		f.Notes.warn(warnPlaceholderID, "the ID %q may stand for no value, and is taken for a user: --where leaves such records out", found.ID)
	case f.Notes.wants(warnListOfIDs) && mayListIDs(found.ID):
		f.Notes.warn(warnListOfIDs, "the ID %.130q looks like a list, and is taken for one user: if it is a list, write each ID in a record of its own", found.ID)
	}
}

// warnOfCapitals warns of an address that another list is likely to spell differently.
func (f *File) warnOfCapitals(id string) {
	if f.Notes.wants(warnCapitals) && strings.IndexByte(id, '@') > 0 && strings.ContainsFunc(id, unicode.IsUpper) {
		f.Notes.warn(warnCapitals, "the address %.130q has capitals, so it is a different user from the same address in lower case, also for opt-outs and erasures: say --lower-case for all lists of addresses, or for none", id)
	}
}

// checkErased refuses an ID that shows a misread file. Erasing it would do no harm, but the user who is meant would stay.
func (f *File) checkErased(found *Found) {
	found.Remove = true
	found.refuse(nameProblem(roleID, found.ID, true))
	switch {
	case f.Verbatim:
	case mayListIDs(found.ID), strings.Trim(found.ID, ",;|") != found.ID:
		found.refuse("its ID looks like several fields: say --delimiter, or --verbatim if it is one ID")
	case strings.Contains(found.ID, "@") && (strings.HasSuffix(found.ID, ">") || strings.HasPrefix(found.ID, "mailto:")):
		found.refuse("its ID has more than the address: write only the email address, or say --verbatim if the cluster has the ID in this form")
	case !strings.ContainsAny(found.ID, "@0123456789") && mayNameIDs(found.ID):
		found.refuse("its ID looks like the name of a column: delete the lines above the column names, or say --verbatim if it is an ID")
	}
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
