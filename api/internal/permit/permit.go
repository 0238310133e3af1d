// Package permit decides who may write what with POST /users. The fast path, the route for one record and the reader of bulk
// bodies all ask [Write], so that a token gets the same answer whichever of them takes its request.
package permit

import (
	"headcount/api/internal/problem"
	"headcount/fsm"
	"headcount/internal/access"
)

// Roles are those of which a token needs one to write anything.
const Roles = access.Write | access.Add

const reasonNoRole = "the token lacks the role write or add: use another token"

// Write returns why a token may not apply op to a user's memberships in all of the segments, or "" if it may.
// It allocates only for a refusal.
func Write(who *access.Token, op fsm.Op, segments ...[]byte) (reason string) {
	if who.Roles&Roles == 0 {
		return reasonNoRole
	}
	if op == fsm.OpDelete && !who.MayRemove() {
		return problem.ReasonOnlyAdds(who)
	}
	for _, title := range segments {
		if !who.Covers(title) {
			return problem.ReasonPrefix(who)
		}
	}
	return ""
}
