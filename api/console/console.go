// Package console is the page that every node serves at /console: plain JavaScript modules without a build
// step, and uPlot 1.6.32 for the charts. It asks the HTTP API as any client does, by relative URLs, so it works
// behind a proxy's path prefix and sees only what its token may.
//
// Text from the cluster reaches the page as text nodes alone (dom.js), and [Policy] allows no inline script.
// Its only writes are in saved-forms.js and changes.js, and follow a key or a click in the page: no link causes one,
// and [Policy] allows no frame around it.
//
// The scripts' comments state their types, which scripts/lint-console.sh checks. Start reading at main.js.
package console

import (
	"cmp"
	"embed"
	"path"
)

// Policy is the page's Content-Security-Policy.
const Policy = "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

//go:embed page
var page embed.FS

var types = map[string]string{".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".txt": "text/plain"}

// File returns a file by its name; "" is the page itself.
func File(name string) (content []byte, contentType string, ok bool) {
	name = cmp.Or(name, "index.html")
	content, err := page.ReadFile("page/" + name)
	return content, types[path.Ext(name)] + "; charset=utf-8", err == nil
}
