package query

import (
	"cmp"
	"time"

	"headcount/internal/feed"
	"headcount/internal/instant"
)

const (
	changesLimitDefault = 1000
	waitSecondsMax      = 60
)

const reasonChangesLimit = "limit must be a whole number from 1 to 10000: read further pages with after"

// Changes returns the page of the feed that is asked for, of the titles with a prefix.
func (a *Asked) Changes(prefix string) feed.Query {
	return feed.Query{After: a.After, Segments: a.segments, Prefix: prefix, Limit: cmp.Or(a.Limit, changesLimitDefault), Wait: a.wait}
}

func parseWait(raw []byte) (wait time.Duration, reason string) {
	text := string(unescaped(raw))
	if text == "0" || text == "0s" {
		return 0, ""
	}
	seconds, ok := instant.ParseLength(text)
	if !ok || seconds > waitSecondsMax {
		return 0, "wait must be whole seconds from 0 to 60, such as 30s or 30"
	}
	return time.Duration(seconds) * time.Second, ""
}

// parseSegment refuses an empty title: a variable that is not set must not select all segments.
func parseSegment(raw []byte) (title, reason string) {
	if len(raw) == 0 {
		return "", "segment is empty: give a title, or leave it out for all segments"
	}
	return parseBound("segment", raw)
}
