package api

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"headcount/api/fastpath"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/api/internal/query"
)

// getReplacements tells a client that reads for long whether its segments were replaced meanwhile.
func (x *exchange) getReplacements() {
	after, err := strconv.ParseUint(x.asked.After, 10, 64)
	if !x.asked.Has(query.After) {
		after = math.MaxUint64
	} else if err != nil {
		x.problem(problem.BadRequest, "after must be the next of an earlier response")
		return
	}
	if !x.offered(x.server.replacements) {
		return
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	since, err := x.server.replacements.Replacements(ctx, after)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	titles := slices.DeleteFunc(since.Titles, func(title string) bool { return !strings.HasPrefix(title, x.who.Prefix) })
	x.reply(200, encode.JSON(struct {
		Titles   encode.Strings `json:"titles"`
		Complete bool           `json:"complete"`
		Next     uint64         `json:"next,string"`
	}{titles, since.Complete, since.Next}))
}
