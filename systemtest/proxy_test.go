package systemtest

import (
	"net/http"
	"net/url"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
)

// forwardTo passes requests on to a node.
func forwardTo(n *harness.Node) http.Handler {
	return testenv.NewProxy(&url.URL{Scheme: "http", Host: n.HTTP})
}
