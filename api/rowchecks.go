package api

import (
	"context"
	"encoding/base64"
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
	ok := x.covers(titles...) && x.checkRows(ids, func(ctx context.Context) (err error) {
		expiries, err = x.server.service.Expiries(ctx, x.read, ids, sharedStrings(titles))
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

// postHoldings answers which operands of an expression each user is in, with the bits of an [audience.Holdings].
func (x *exchange) postHoldings() {
	var ids [][]byte
	var text string
	var horizon int64
	fields := []decode.Field{decode.Texts("IDs", checkedUsersMax, &ids), decode.Text("q", &text, nil), horizonField(&horizon)}
	if !x.readQuestion() || !x.takeSlot(false) || !x.faultless(decode.Object(x.text, "the keys are IDs, q and horizon", fields...)) {
		return
	}
	var held audience.Holdings
	e, ok := x.parseExpression(text)
	ok = ok && x.checkRows(ids, func(ctx context.Context) (err error) {
		held, err = x.server.service.Holdings(ctx, x.read, ids, e.Operands, horizon)
		return err
	})
	if !ok || !x.reserveReply(len(`{"bits":""}\n`)+base64.StdEncoding.EncodedLen(len(held.Bits))) {
		return
	}
	x.scratch = append(base64.StdEncoding.AppendEncode(append(x.scratch, `{"bits":"`...), held.Bits), `"}`...)
	x.replyScratch(200)
}

// checkRows calls read if the users' shards are fresh enough. Otherwise it refuses the request.
func (x *exchange) checkRows(ids [][]byte, read func(ctx context.Context) error) bool {
	age, ok := x.checkAge(ids...)
	if !ok {
		return false
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	return x.lookedUp(read(ctx)) && x.recheckAge(age, ids...)
}

// sharedStrings copies a title only if it differs from the one before, because a table has long runs of one segment.
func sharedStrings(titles [][]byte) []string {
	names := make([]string, len(titles))
	for i, title := range titles {
		if i > 0 && string(title) == names[i-1] {
			names[i] = names[i-1]
		} else {
			names[i] = string(title)
		}
	}
	return names
}
