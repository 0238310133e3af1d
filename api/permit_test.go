package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"headcount/internal/access"
)

var everyRole = []access.Roles{access.Read, access.Add, access.Write, access.Curate, access.Members, access.Monitor, access.Operate}

// everyToken returns a token for each set of roles and each prefix, by the header that presents it.
func everyToken(prefixes ...string) map[string]access.Token {
	sets := []access.Roles{0}
	for _, role := range everyRole {
		for _, set := range sets {
			sets = append(sets, set|role)
		}
	}
	tokens := map[string]access.Token{}
	for _, roles := range sets {
		for _, prefix := range prefixes {
			token, secret := access.NewToken(fmt.Sprintf("t%d", len(tokens)), roles, prefix)
			tokens["Authorization: Bearer "+secret] = token
		}
	}
	return tokens
}

func TestEveryWayToPostAUserAdmitsTheSameTokens(t *testing.T) {
	fast, ordinary, bulk := serve(t, newTown(), Options{}), routed(t, newTown()), routed(t, newTown())
	tokens := everyToken("", "ads-")
	policy := Policy{Tokens: access.NewTokens(slices.Collect(maps.Values(tokens))...)}
	for _, s := range []*served{fast, ordinary, bulk} {
		s.SetPolicy(policy)
	}
	for header, who := range tokens {
		for _, c := range []struct {
			segment string
			remove  bool
		}{{"ads-1", false}, {"ads-1", true}, {"ads", false}, {"news", false}, {"news", true}} {
			hasRole := who.Roles&access.Write != 0 || who.Roles&access.Add != 0 && !c.remove
			allowed := hasRole && strings.HasPrefix(c.segment, who.Prefix)
			body := fmt.Sprintf(`{"ID":%q,"segment":%q,"remove":%t}`, who.Name, c.segment, c.remove)
			name := fmt.Sprintf("%s from a token with the roles %q and the prefix %q", body, who.Roles, who.Prefix)

			routedBefore := fast.routed.Load()
			got := fast.do(t, "POST", "/users", body, header)
			if taken := fast.routed.Load() == routedBefore; taken != allowed {
				t.Fatalf("%s: the fast path takes it: %t, want %t", name, taken, allowed)
			}
			want := ordinary.do(t, "POST", "/users", body, header)
			if got.status != want.status || got.body != want.body || (want.status == 403) == allowed {
				t.Fatalf("%s is allowed: %t, but gets %v with the fast path, and %v without", name, allowed, got, want)
			}
			if got := bulk.do(t, "POST", "/users", "["+body+"]", header); (got.status == 403) == allowed {
				t.Fatalf("%s is allowed: %t, but gets %v in an array", name, allowed, got)
			}
		}
	}
	held := ordinary.town.snapshot()
	if !maps.Equal(fast.town.snapshot(), held) || !maps.Equal(bulk.town.snapshot(), held) {
		t.Error("the three ways have written different memberships")
	}
}
