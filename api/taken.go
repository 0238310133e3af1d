package api

import (
	"strconv"
	"time"

	"headcount/api/internal/problem"
)

// A sender that holds additions back says since when, so that they undo no erasure that came meanwhile. It says so twice,
// because its clock may be wrong, and its request may be delayed on the way. The longer of the two times counts.
const (
	headerTaken = "Headcount-Taken" // when it took the oldest record, in Unix milliseconds
	headerHeld  = "Headcount-Held"  // for how many milliseconds it has held that record
)

// readTaken sets x.taken from [headerTaken] and [headerHeld], or refuses the request.
func (x *exchange) readTaken() bool {
	header := &x.ctx.Request.Header
	if header.Peek(headerTaken) == nil && header.Peek(headerHeld) == nil {
		return true
	}
	taken, takenErr := strconv.ParseUint(string(header.Peek(headerTaken)), 10, 53)
	held, heldErr := strconv.ParseUint(string(header.Peek(headerHeld)), 10, 53)
	if takenErr != nil || heldErr != nil {
		x.problem(problem.BadRequest, "nothing was written, because "+headerTaken+" and "+headerHeld+" must both be whole numbers of milliseconds: give both, or neither")
		return false
	}
	age := max(time.Now().UnixMilli()-int64(taken), int64(held)+time.Since(x.ctx.Time()).Milliseconds())
	x.taken = max((x.server.options.Now().UnixMilli()-age)/1000, 1) // the cluster's time need not be this machine's
	return true
}
