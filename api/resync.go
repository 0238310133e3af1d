package api

import (
	"io"
	"strconv"

	"headcount/node"
)

const reasonForce = `the body is {}, or {"force":true} to go on although PostgreSQL does not look like a whole copy`

// resyncing is a [Service] that can be made equal to PostgreSQL.
type resyncing interface {
	Resync(force bool) (io.ReadCloser, error)
}

var _ resyncing = (*node.Node)(nil)

// postResync streams the progress of a run, which ends if the client goes away.
func (x *exchange) postResync() {
	if !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return
	}
	force, s := "", scanner{data: x.text}
	s.object(func(key []byte) {
		start := s.at
		s.once("force", force != "")
		s.skipValue(0)
		if force = string(s.data[start:s.at]); string(key) != "force" || force != "true" && force != "false" {
			s.failAt(start, "", reasonForce)
		}
	})
	if s.failed() {
		x.problem(problemBadRequest, s.fault.text())
		return
	}
	service, ok := x.server.service.(resyncing)
	if !ok {
		x.problem(problemNotFound, "the service behind this server does not offer the path: ask a Headcount node")
		return
	}
	x.subject = "force=" + strconv.FormatBool(force == "true")
	progress, err := service.Resync(force == "true")
	if err != nil {
		x.failure(err, problemInternal)
		return
	}
	x.replyStream("application/x-ndjson", progress)
}
