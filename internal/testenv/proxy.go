package testenv

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
)

// Proxy is a reverse proxy that reads each request's body before it passes the request on. Go's server closes the body
// when a long reply begins. A proxy that is still reading the body at that moment gets an error and cuts the reply off.
type Proxy struct{ *httputil.ReverseProxy }

// NewProxy returns a proxy that passes every request on to target.
func NewProxy(target *url.URL) Proxy { return Proxy{httputil.NewSingleHostReverseProxy(target)} }

// ServeHTTP implements [http.Handler].
func (p Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	p.ReverseProxy.ServeHTTP(w, r)
}
