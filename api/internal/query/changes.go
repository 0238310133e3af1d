package query

import (
	"cmp"
	"time"

	"headcount/internal/timeparse"
	"headcount/pg/feed"
)

const (
	changesLimitDefault = 1000
	waitSecondsMax      = 60
)

const reasonChangesLimit = "limit must be a whole number from 1 to 10000: read further pages with after"

// Changes returns the page of the feed that is asked for, of the titles with a prefix, and its format.
func (a *Asked) Changes(prefix string) (q feed.Query, format, reason string) {
	q = feed.Query{
		After: a.After, Segments: a.segments, Prefix: prefix, Limit: cmp.Or(a.Limit, changesLimitDefault), Wait: a.wait,
		Since: a.since, Change: a.change, Newest: a.newest,
	}
	format, limit, reason := a.Members()
	if limit == 0 {
		q.Limit, q.Current = feed.LimitMax, !a.AllowIncomplete
	}
	if q.Discreet = q.Newest || q.Change != "" || limit == 0; q.Wait > 0 && (q.Newest || limit == 0) {
		reason = "wait works only for a page of JSON with order=oldest: leave out wait"
	}
	return q, format, reason
}

func parseChange(raw []byte) (change, reason string) {
	if change = string(unescaped(raw)); change != "entered" && change != "left" && change != "erased" {
		reason = "change must be entered, left or erased"
	}
	return change, reason
}

func parseFeedOrder(raw []byte) (newest bool, reason string) {
	order := string(unescaped(raw))
	if order != "oldest" && order != "newest" {
		reason = "order must be oldest or newest"
	}
	return order == "newest", reason
}

func parseWait(raw []byte) (wait time.Duration, reason string) {
	text := string(unescaped(raw))
	if text == "0" || text == "0s" {
		return 0, ""
	}
	seconds, ok := timeparse.ParseLength(text)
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
