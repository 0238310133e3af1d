package api

import (
	"bytes"
	"slices"

	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
	"headcount/internal/errcode"
)

// headerPath has the path as the client has written it, without the prefix of a proxy.
const headerPath = "Headcount-Path"

// isPathIntact refuses a request whose path a proxy has turned into another, as by decoding %2F. The header never decides
// the route, because proxies block some paths.
func (x *exchange) isPathIntact() bool {
	sent := x.ctx.Request.Header.Peek(headerPath)
	if len(sent) == 0 {
		return true
	}
	arrived, _, _ := bytes.Cut(pathOf(x.ctx.Request.Header.RequestURI()), []byte("?"))
	isSamePart := func(a, b []byte) bool {
		a, okA := decode.UnescapePath(nil, a)
		b, okB := decode.UnescapePath(nil, b)
		return okA && okB && bytes.Equal(a, b)
	}
	if slash := []byte("/"); slices.EqualFunc(bytes.Split(sent, slash), bytes.Split(arrived, slash), isSamePart) {
		return true
	}
	x.problem(problem.BadRequest.WithCode(errcode.PathChanged), "a proxy has changed the path, so nothing was done: configure the proxy to pass paths on unchanged, as nginx does if proxy_pass has no path")
	return false
}
