package api

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"headcount/api/internal/decode"
	"headcount/internal/schema"
)

// overlapTitlesMax bounds the segments of one overlap.
const overlapTitlesMax = 8

// The reasons for which titles are refused.
const (
	reasonTitlesFew   = "titles must name 2 to 8 segments: separate them by commas, or give titles several times"
	reasonTitlesMany  = "titles names more than 8 segments: ask for 8 at most"
	reasonTitlesTwice = "titles names a segment twice: name each once"
)

// decodeTitles turns the values of ?titles=, as they were sent, into titles. A single value is a list: it
// is split at its commas, or, where an encoder has escaped them all, at those.
func (x *exchange) decodeTitles() (reason string) {
	a := &x.asked
	values := a.titles
	if len(values) == 1 && !bytes.Contains(values[0], comma) {
		values[0] = []byte(escapedCommas.Replace(string(values[0])))
	}
	a.titles = nil
	for _, value := range values {
		if len(values) > 1 && x.isOneTitle(value) {
			a.titles = append(a.titles, value)
		} else {
			a.titles = slices.AppendSeq(a.titles, bytes.SplitSeq(value, comma))
		}
		if len(a.titles) > overlapTitlesMax {
			return reasonTitlesMany
		}
	}
	for i, raw := range a.titles {
		text, err := url.QueryUnescape(string(raw)) // a plus sign is a space, as forms and most libraries write it
		title := []byte(text)
		if reason = schema.CheckName(title); err != nil {
			reason = decode.ReasonPercent
		}
		switch {
		case reason != "":
			return "a title in titles " + reason
		case slices.ContainsFunc(a.titles[:i], func(other []byte) bool { return bytes.Equal(other, title) }):
			return reasonTitlesTwice
		}
		a.titles[i] = title
	}
	return ""
}

// isOneTitle judges one of several values. Some encoders leave the commas of titles as they are, but
// titles=a,b&titles=c may also name three segments.
func (x *exchange) isOneTitle(value []byte) bool {
	title, err := url.QueryUnescape(string(value))
	if err != nil || !bytes.Contains(value, comma) || strings.Contains(title, ", ") || !x.who.Covers([]byte(title)) {
		return true
	}
	users, err := x.server.service.Count(x.read, []byte(title))
	return err != nil || users > 0
}

var (
	comma         = []byte(",")
	escapedCommas = strings.NewReplacer("%2C", ",", "%2c", ",")
)
