package query

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"headcount/api/internal/decode"
	"headcount/internal/record"
)

// overlapTitlesMax bounds the segments of one overlap.
const overlapTitlesMax = 8

// The reasons for which titles are refused.
const (
	reasonTitlesMany  = "the parameter titles names more than 8 segments: ask for 8 at most"
	reasonTitlesTwice = "the parameter titles names a segment twice: name each once"
)

// DecodeTitles turns the raw values of ?titles= into titles. A single value is a list: it is split at its commas, or at its
// escaped commas if an encoder has escaped them all. If there are several values, each is split too, unless mayExist says
// that the whole value is a title.
func (a *Asked) DecodeTitles(mayExist func(title []byte) bool) (reason string) {
	values := a.Titles
	if len(values) == 1 && !bytes.Contains(values[0], comma) {
		values[0] = []byte(escapedCommas.Replace(string(values[0])))
	}
	a.Titles = nil
	for _, value := range values {
		if len(values) > 1 && isOneTitle(value, mayExist) {
			a.Titles = append(a.Titles, value)
		} else {
			a.Titles = slices.AppendSeq(a.Titles, bytes.SplitSeq(value, comma))
		}
		if len(a.Titles) > overlapTitlesMax {
			return reasonTitlesMany
		}
	}
	for i, raw := range a.Titles {
		text, err := url.QueryUnescape(string(raw)) // a plus sign is a space, as forms and most libraries write it
		title := []byte(text)
		if reason = record.CheckName(title); err != nil {
			reason = decode.ReasonPercent
		}
		switch {
		case reason != "":
			return "a title in titles " + reason
		case slices.ContainsFunc(a.Titles[:i], func(other []byte) bool { return bytes.Equal(other, title) }):
			return reasonTitlesTwice
		}
		a.Titles[i] = title
	}
	return ""
}

// isOneTitle judges one of several values. Some encoders leave the commas of titles as they are, but
// titles=a,b&titles=c may also name three segments.
func isOneTitle(value []byte, mayExist func(title []byte) bool) bool {
	title, err := url.QueryUnescape(string(value))
	return err != nil || !bytes.Contains(value, comma) || strings.Contains(title, ", ") || mayExist([]byte(title))
}

var (
	comma         = []byte(",")
	escapedCommas = strings.NewReplacer("%2C", ",", "%2c", ",")
)
