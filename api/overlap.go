package api

import (
	"headcount/api/fastpath"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
)

// getOverlap answers with how many users some segments have in common. It takes a while, so it
// ends when the client disconnects.
func (x *exchange) getOverlap() {
	if len(x.asked.titles) < 2 {
		x.problem(problem.BadRequest, reasonTitlesFew)
		return
	}
	if !x.covers(x.asked.titles...) {
		return
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	titles := make([]string, len(x.asked.titles))
	for i, title := range x.asked.titles {
		titles[i] = string(title)
	}
	overlap, err := x.server.service.Overlap(ctx, x.read, titles)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	x.reply(200, encode.JSON(struct {
		Segments     encode.Segments `json:"segments"`
		Intersection int64           `json:"intersection"`
		Union        int64           `json:"union"`
	}{overlap.Segments, overlap.Intersection, overlap.Union}))
}
