package query

import "cmp"

// How many users a page of members has.
const (
	membersLimitDefault = 1000
	membersLimitMax     = 10_000
)

const reasonMembersLimit = "limit must be a whole number from 1 to 10000: read further pages with after, or all members with format=csv"

// Members returns the format of a list of members, and the size of its page: 0 for a download, which has all of them.
func (a *Asked) Members() (format string, limit int, reason string) {
	if format = a.memberFormat; !a.Has(MemberFormat) {
		format = "json"
	}
	switch format {
	case "json":
		if limit = cmp.Or(a.Limit, membersLimitDefault); limit > membersLimitMax {
			reason = reasonMembersLimit
		}
	case "csv", "spreadsheet", "ndjson":
		if a.Has(Limit) {
			reason = "a download always has all members or events: leave out limit, or read pages with format=json"
		}
	default:
		reason = "format must be json, csv, spreadsheet or ndjson"
	}
	return format, limit, reason
}
