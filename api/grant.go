package api

import (
	"strings"

	"headcount/access"
)

// grant is what a request was admitted with. Tokens can be revoked at any time, so a request that lasts checks its
// grant again for each piece that it receives or sends. The zero value always holds.
type grant struct {
	server        *Server
	policy        *Policy // the last one under which it held
	authorization []byte  // the request's header
	who           *access.Token
	role          access.Roles // of the route
}

// revoked says why a grant has ceased to hold.
type revoked struct {
	kind problemKind
	why  string
}

func (r *revoked) Error() string { return r.why }

// check returns a [*revoked] unless the token still allows all that it did for this request. While the policy stays
// the same, that costs one atomic load.
func (g *grant) check() error {
	if g.server == nil {
		return nil
	}
	policy := g.server.policy.Load()
	if policy == g.policy {
		return nil
	}
	switch who := policy.Tokens.Find(g.authorization); {
	case who == nil:
		return &revoked{problemUnauthorized, "this node has ceased to accept the token during the request"}
	case who.Roles&g.role == 0 || !strings.HasPrefix(g.who.Prefix, who.Prefix):
		return &revoked{problemForbidden, "the token has lost a role or titles during the request"}
	}
	g.policy = policy
	return nil
}
