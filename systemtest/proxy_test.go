package systemtest

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"

	"headcount/systemtest/internal/harness"
)

// forwardTo passes requests on to a node. It reads each body first, because Go's server closes the body when a long
// reply begins. If the proxy is still reading the body at that moment, it gets an error and cuts the reply off.
func forwardTo(n *harness.Node) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.HTTP})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
}
