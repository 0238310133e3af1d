package client

import (
	"context"
	"net/http"
)

// TokenInfo describes what a token may do.
type TokenInfo struct {
	Name   string   `json:"name"` // the token's name; "": the node uses no tokens
	Roles  []string `json:"roles"`
	Prefix string   `json:"prefix"` // the prefix of the titles that the token may see or change

	// LifetimeMax and ProtectedSegments say which writes the node refuses. They are empty for a token that may not write.
	LifetimeMax       int64    `json:"lifetimeMaxSeconds"` // write.lifetime_max, in seconds
	ProtectedSegments []string `json:"protectedSegments"`  // the protected segments that begin with Prefix
}

// TokenInfo asks a node what the client's token may do there.
func (c *Client) TokenInfo(ctx context.Context) (info TokenInfo, _ error) {
	_, err := c.do(ctx, request{doing: "ask what the token may do", method: http.MethodGet, path: "/token"}, &info)
	return info, err
}
