package api

import (
	"headcount/api/fastpath"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
)

// getOverlap answers with how many users some segments have in common. It takes a while, so it
// ends when the client disconnects.
func (x *exchange) getOverlap() {
	if len(x.asked.Titles) < 2 {
		x.problem(problem.BadRequest, "titles must name 2 to 8 segments: separate them by commas, or give titles several times")
		return
	}
	if !x.covers(x.asked.Titles...) {
		return
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	titles := make([]string, len(x.asked.Titles))
	for i, title := range x.asked.Titles {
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
	x.warn(x.warningOf(titles...))
}

// mayExist reports whether a segment has users. It also reports true if the token does not cover the title, or the count fails.
func (x *exchange) mayExist(title []byte) bool {
	if !x.who.Covers(title) {
		return true
	}
	users, err := x.server.service.Count(x.read, title)
	return err != nil || users > 0
}
