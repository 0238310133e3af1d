package client

import (
	"context"
	"net/http"
)

// TokenInfo is what a token may do.
type TokenInfo struct {
	Name   string   `json:"name"` // "": the node uses no tokens
	Roles  []string `json:"roles"`
	Prefix string   `json:"prefix"` // of the titles that it may see or change

	// What the node refuses of writes. Nodes before release 0.7.0 do not tell, nor do others to a token that may not write.
	LifetimeMax       int64    `json:"lifetimeMaxSeconds"` // write.lifetime_max, in seconds
	ProtectedSegments []string `json:"protectedSegments"`  // those that begin with Prefix
}

// TokenInfo asks a node what the client's token may do there.
func (c *Client) TokenInfo(ctx context.Context) (info TokenInfo, _ error) {
	_, err := c.do(ctx, request{doing: "ask what the token may do", method: http.MethodGet, path: "/token"}, &info)
	return info, err
}
