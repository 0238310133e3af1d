package api

import (
	"slices"
	"strconv"

	"headcount/api/fastpath"
	"headcount/api/internal/decode"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
)

const pendingTitlesMax = 1000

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

// postPending tells a client that reads PostgreSQL itself by how much its rows may differ from some segments.
func (x *exchange) postPending() {
	var titles []string
	var horizon int64
	if !x.readQuestion() || !x.faultless(decode.Object(x.text, "the keys are titles and horizon", decode.Names("titles", pendingTitlesMax, &titles), horizonField(&horizon))) {
		return
	}
	if slices.ContainsFunc(titles, func(title string) bool { return !x.covers([]byte(title)) }) {
		return
	}
	if !x.takeSlot(false) {
		return
	}
	slices.Sort(titles)
	titles = slices.Compact(titles)
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	pending, err := x.server.service.PendingSince(ctx, x.read.Min, titles, horizon)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	segments := make(map[string]pendingSegment, len(pending))
	for i, p := range pending {
		segments[titles[i]] = pendingSegment{p.Members, p.Additions, p.Removals, p.Rewritten}
	}
	x.reply(200, encode.JSON(map[string]any{"segments": segments}))
}
