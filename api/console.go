package api

import (
	"github.com/valyala/fasthttp"

	"headcount/api/console"
	"headcount/api/internal/representation"
)

// getConsole answers with the console or one of its files. They hold nothing of the cluster.
func (x *exchange) getConsole() {
	content, contentType, ok := console.File(string(x.params[0]))
	if !ok {
		x.replyUnknownPath()
		return
	}
	representation.New(content).Reply(x.ctx, nil)
	x.ctx.SetContentType(contentType)
	x.ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, console.Policy)
}

// leadToConsole answers at / and /console/. The location is relative, because a proxy may have put a prefix before the path.
func (x *exchange) leadToConsole() {
	location := "console"
	if len(x.ctx.URI().PathOriginal()) > len("/") {
		location = "../console"
	}
	x.ctx.Response.Header.Set(fasthttp.HeaderLocation, location)
	x.ctx.SetStatusCode(fasthttp.StatusFound)
}
