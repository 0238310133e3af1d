package api

import (
	"strconv"

	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
)

const reasonForce = `the body is {}, or {"force":true} to go on although PostgreSQL does not look like a whole copy`

// postResync streams the progress of a run, which ends if the client goes away.
func (x *exchange) postResync() {
	var force bool
	take := func(literal string) bool {
		force = literal == "true"
		return force || literal == "false"
	}
	if !x.readFields(reasonForce, decode.Literal("force", reasonForce, take).Optional()) || !x.offered(x.server.resyncing) {
		return
	}
	x.subject = "force=" + strconv.FormatBool(force)
	progress, err := x.server.resyncing.Resync(force)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	x.replyStream("application/x-ndjson", progress)
}
