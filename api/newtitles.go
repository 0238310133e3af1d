package api

import (
	"fmt"

	"headcount/api/internal/problem"
	"headcount/internal/draft"
	"headcount/internal/record"
	"headcount/node"
)

// checkNewTitle returns why a write may not bring a segment into being, or "". A title with spaces at its ends looks like the
// one that was meant, so its members would be missed there. A segment that has such a title already stays writable.
//
// The check is made here and not by the shards, whose results must not depend on a node's release. A local read is enough,
// since no such segment can be new.
func (s *Server) checkNewTitle(title []byte) (reason string, _ error) {
	if !record.IsPadded(title) || draft.OfClient(string(title)) || s.service.Protected().Has(string(title)) {
		return "", nil
	}
	members, err := s.service.Count(node.Read{}, title)
	if err != nil {
		return "", &node.NotApplied{Reason: fmt.Sprintf("this node cannot tell whether the segment %q exists: %v", title, err)}
	}
	if members > 0 {
		return "", nil
	}
	return fmt.Sprintf("the title %q begins or ends with a space, and no such segment exists: cut the spaces off", title), nil
}

// mayCreate refuses a request unless [Server.checkNewTitle] lets it write to the segment.
func (x *exchange) mayCreate(title []byte) bool {
	reason, err := x.server.checkNewTitle(title)
	switch {
	case err != nil:
		x.failure(err, problem.Internal)
	case reason != "":
		x.problem(problem.BadRequest, reason)
	}
	return err == nil && reason == ""
}
