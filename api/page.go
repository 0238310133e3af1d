package api

import (
	"slices"
	"strings"

	"headcount/node"
)

// page returns the first limit segments, in the order of their titles, that come after a title and have both
// prefixes: the one that was asked for and the token's.
//
// The list is in the order of the counts and is new after every write, so sorting it would serve one request only.
// This takes one pass, and sorts at most twice the limit at a time.
func page(all []node.SegmentCount, prefix, tokenPrefix, after string, limit int) []node.SegmentCount {
	var found []node.SegmentCount
	cut := func() {
		slices.SortFunc(found, func(a, b node.SegmentCount) int { return strings.Compare(a.Title, b.Title) })
		found = found[:min(len(found), limit)]
	}
	last := "" // once a full page is found: its last title
	for _, segment := range all {
		title := segment.Title
		if last != "" && title > last || title <= after || !strings.HasPrefix(title, prefix) || !strings.HasPrefix(title, tokenPrefix) {
			continue
		}
		if found = append(found, segment); len(found) == 2*limit {
			cut()
			last = found[limit-1].Title
		}
	}
	cut()
	return found
}
