package api

import (
	"net/http"

	"github.com/valyala/fasthttp"

	"headcount/internal/access"
)

// setCaching tells caches what they may do with the reply, once that is complete.
//
// Every reply depends on Origin, also if the request has none: a request with another Origin would get a refusal, or the headers
// of CORS. Nothing may be stored of users, of the cluster, or of a problem, whose URL may name a user.
func (x *exchange) setCaching(status int) {
	if x.mayBePlain(status) {
		return
	}
	header := &x.ctx.Response.Header
	if len(header.Peek(fasthttp.HeaderVary)) == 0 { // a representation has Origin in its own
		header.Set(fasthttp.HeaderVary, fasthttp.HeaderOrigin)
	}
	if area := x.route.parts[0]; area == "users" || area == "cluster" || area == "token" || x.route.role == access.Members || status >= http.StatusBadRequest {
		forbidStoring(header)
	}
}

// mayBePlain reports whether the reply is of a kind that the fast path gives too, without headers for caches: to a
// write, or a failure to count. Caches store neither unless they are told to (RFC 9110, sections 9.3.3 and 15.1).
func (x *exchange) mayBePlain(status int) bool {
	routes := x.server.routes
	failed := status == http.StatusConflict || status >= http.StatusInternalServerError
	return (x.route == routes.write || x.route == routes.counts && failed) &&
		len(x.ctx.Request.Header.Peek(fasthttp.HeaderOrigin)) == 0
}

func forbidStoring(header *fasthttp.ResponseHeader) {
	header.Set(fasthttp.HeaderCacheControl, "no-store")
}
