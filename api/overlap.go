package api

import (
	"strconv"

	"headcount/api/fastpath"
)

// getOverlap answers with how many users some segments have in common. It takes a while, so it
// ends when the client disconnects.
func (x *exchange) getOverlap() {
	if len(x.asked.titles) < 2 {
		x.problem(problemBadRequest, reasonTitlesFew)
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
		x.failure(err, problemInternal)
		return
	}
	reply := appendSegments(append(x.scratch[:0], `{"segments":`...), overlap.Segments)
	reply = append(reply, `,"intersection":`...)
	reply = strconv.AppendInt(reply, overlap.Intersection, 10)
	reply = append(reply, `,"union":`...)
	reply = strconv.AppendInt(reply, overlap.Union, 10)
	x.scratch = append(reply, '}')
	x.replyScratch(200)
}
