package api

import (
	"fmt"
	"slices"
	"strconv"

	"headcount/api/fastpath"
	"headcount/api/internal/decode"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/internal/audience"
)

const pendingSegmentsMax = 1000

// pendingSegment is an [audience.Pending] in a reply.
type pendingSegment struct {
	UsersCount int64 `json:"usersCount"`
	Additions  int64 `json:"additions"`
	Removals   int64 `json:"removals"`
	Replaced   bool  `json:"replaced"`
}

func horizonField(into *int64) decode.Field {
	return decode.Literal("horizon", `"horizon" must be a time in Unix seconds`, func(literal string) bool {
		n, err := strconv.ParseUint(literal, 10, 40)
		*into = int64(n)
		return err == nil
	})
}

// postPending tells a client that reads PostgreSQL itself by how much its rows may differ from some segments or categories.
func (x *exchange) postPending() {
	var texts [][]byte
	var horizon int64
	if !x.readQuestion() || !x.faultless(decode.Object(x.text, "the keys are segments and horizon", decode.Texts("segments", pendingSegmentsMax, &texts), horizonField(&horizon))) {
		return
	}
	operands := make(audience.Operands, len(texts))
	for i, text := range texts {
		var err error
		if operands[i], err = audience.ParseOperand(string(text)); err != nil {
			x.problem(problem.BadRequest, fmt.Sprintf("segments: element %d: %v", i+1, err))
			return
		}
	}
	if !x.mayName(operands) || !x.takeSlot(false) {
		return
	}
	distinct := slices.Clone(operands).Distinct()
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	pending, err := x.server.service.PendingSince(ctx, x.read.Min, distinct, horizon)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	segments := make(map[string]pendingSegment, len(pending))
	for i := 0; pending != nil && i < len(operands); i++ {
		p := pending[slices.Index(distinct, operands[i])]
		segments[string(texts[i])] = pendingSegment{p.Members, p.Additions, p.Removals, p.Rewritten}
	}
	x.reply(200, encode.JSON(map[string]any{"segments": segments}))
}
