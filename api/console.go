package api

import (
	"github.com/valyala/fasthttp"

	"headcount/api/internal/representation"
	"headcount/console"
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
