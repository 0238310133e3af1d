package api

import (
	"bytes"
	"context"
	"encoding/base64"
	"slices"
	"strconv"

	"headcount/api/fastpath"
	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
	"headcount/internal/audience"
)

// These routes are for a client that reads a table itself, and checks its rows against memory. A table may have any text, so a
// name that is not valid is no fault here: it has no membership.

const checkedUsersMax = 10_000

// postExpiries answers until when each user is in the segment with the same index.
func (x *exchange) postExpiries() {
	var ids, titles [][]byte
	fields := []decode.Field{decode.Texts("IDs", checkedUsersMax, &ids), decode.Texts("titles", checkedUsersMax, &titles)}
	if !x.readQuestion() || !x.takeSlot(false) || !x.faultless(decode.Object(x.text, "the keys are IDs and titles", fields...)) {
		return
	}
	if len(ids) != len(titles) {
		x.problem(problem.BadRequest, "IDs and titles differ in length: give one title for each ID")
		return
	}
	var expiries []int64
	ok := x.checkRows(ids, titles, func(ctx context.Context, titles []string) (err error) {
		expiries, err = x.server.service.Expiries(ctx, x.read, ids, titles)
		return err
	})
	if !ok || !x.reserveReply(len(`{"expiries":[]}\n`)+len(expiries)*len("253402300799,")) {
		return
	}
	reply := append(x.scratch, `{"expiries":[`...)
	for i, expiry := range expiries {
		if i > 0 {
			reply = append(reply, ',')
		}
		reply = strconv.AppendInt(reply, expiry, 10)
	}
	x.scratch = append(reply, "]}"...)
	x.replyScratch(200)
}

// postHoldings answers which of some segments each user is in, with the bits of an [audience.Holdings].
func (x *exchange) postHoldings() {
	var ids, titles [][]byte
	var horizon int64
	fields := []decode.Field{decode.Texts("IDs", checkedUsersMax, &ids), decode.Texts("titles", audience.TitlesMax, &titles), horizonField(&horizon)}
	if !x.readQuestion() || !x.takeSlot(false) || !x.faultless(decode.Object(x.text, "the keys are IDs, titles and horizon", fields...)) {
		return
	}
	if distinct := slices.CompactFunc(slices.SortedFunc(slices.Values(titles), bytes.Compare), bytes.Equal); len(distinct) < len(titles) {
		x.problem(problem.BadRequest, "titles has a title twice: give each once")
		return
	}
	var held audience.Holdings
	ok := x.checkRows(ids, titles, func(ctx context.Context, titles []string) (err error) {
		held, err = x.server.service.Holdings(ctx, x.read, ids, titles, horizon)
		return err
	})
	if !ok || !x.reserveReply(len(`{"bits":""}\n`)+base64.StdEncoding.EncodedLen(len(held.Bits))) {
		return
	}
	x.scratch = append(base64.StdEncoding.AppendEncode(append(x.scratch, `{"bits":"`...), held.Bits), `"}`...)
	x.replyScratch(200)
}

// checkRows calls read if the token covers the titles, and the users' shards are fresh enough. Otherwise it refuses the request.
func (x *exchange) checkRows(ids, titles [][]byte, read func(ctx context.Context, titles []string) error) bool {
	if !x.covers(titles...) {
		return false
	}
	age, ok := x.checkAge(ids...)
	if !ok {
		return false
	}
	names := make([]string, len(titles))
	for i, title := range titles {
		if i > 0 && string(title) == names[i-1] { // a table has long runs of one segment
			names[i] = names[i-1]
		} else {
			names[i] = string(title)
		}
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	return x.lookedUp(read(ctx, names)) && x.recheckAge(age, ids...)
}
