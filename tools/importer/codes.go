package importer

import (
	"errors"
	"slices"

	"headcount/client"
	"headcount/internal/errcode"
	"headcount/internal/record"
)

// hasCode reports whether the last answer to a failed request is a problem with a code.
func hasCode(err error, code errcode.Code) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && problem.Code == code
}

// hasStatus reports whether the last answer to a failed request has one of the HTTP statuses.
func hasStatus(err error, statuses ...int) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && slices.Contains(statuses, problem.Status)
}

func isSegmentsFull(r client.Rejection) bool { return r.Code == errcode.SegmentsFull }

// reasonFor says why the cluster has rejected an entry. The cluster's own words on an expiry name a key and an offset of
// the request, which mean nothing in a source.
func reasonFor(e entry, r client.Rejection) string {
	if r.Code == errcode.ExpiryTooFar {
		return "its expiry " + record.ReasonTooFar(int64(e.Expiry))
	}
	return r.Reason
}
