package api

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/access"
	"headcount/internal/audience"
	"headcount/node"
	"headcount/pg/memberlists"
)

// ListMembers gives pages only. Downloads are tested with PostgreSQL, in systemtest.
func (t *town) ListMembers(_ context.Context, _ node.Read, q memberlists.Query) (*memberlists.List, error) {
	var ids []string
	all, sizes := t.snapshot(), map[string]int64{}
	for key := range all {
		sizes[key.segment]++
	}
	if err := q.CheckExclusions(sizes); err != nil {
		return nil, err
	}
	for key := range all {
		if key.id > q.After && q.Expr.Root.Includes(func(i int) bool { return t.isIn(all, key.id, q.Expr.Operands[i], q.Later) }) {
			ids = append(ids, key.id)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return &memberlists.List{Age: 2500 * time.Millisecond, IDs: ids[:min(len(ids), q.Limit)], More: len(ids) > q.Limit}, t.readErr
}

// Copied is tested with PostgreSQL too.
func (t *town) Copied(context.Context, node.Read) (memberlists.Stage, error) {
	return memberlists.Copied, t.readErr
}

// ReplacedSince has one replacement, of news at index 7.
func (t *town) ReplacedSince(_ context.Context, version []node.ShardIndex, operands audience.Operands) (bool, []node.ShardIndex, error) {
	return len(version) > 0 && version[0].Index < 7 && operands.Match("news"), []node.ShardIndex{{Index: 8}}, t.readErr
}

// PendingSince has as many additions in each segment as the version has shards.
func (t *town) PendingSince(_ context.Context, version []node.ShardIndex, operands audience.Operands, horizon int64) (all []audience.Pending, _ error) {
	for _, o := range operands {
		p := audience.Pending{Additions: int64(len(version))}
		for key, expiry := range t.snapshot() {
			if o.Matches(key.segment) && expiry > horizon {
				p.Members++
			}
		}
		all = append(all, p)
	}
	return all, t.readErr
}

func (t *town) EmptyAmong(_ node.Read, _ []byte, operands audience.Operands) (audience.Operands, error) {
	for key := range t.snapshot() {
		operands = slices.DeleteFunc(operands, func(o audience.Operand) bool { return o.Matches(key.segment) })
	}
	return operands, t.readErr
}

func TestPendingWritesOfSegments(t *testing.T) {
	s := serve(t, newTown().members(60, map[string]string{"a": "u1 u2"}), Options{})
	want := `{"segments":{"a":{"usersCount":2,"additions":1,"removals":0,"replaced":false},"b":{"usersCount":0,"additions":1,`
	s.wants(t, `POST /copy/pending {"segments":["b","a","b"],"horizon":0}`, 200, want, "Headcount-Min-Version: 0:6")
	s.wants(t, `POST /copy/pending {"segments":["a"],"horizon":99999999999}`, 200, `"usersCount":0`)
	s.wants(t, `POST /copy/pending {"segments":["a"],"horizon":-1}`, 400, "Unix seconds")
	s.wants(t, `POST /copy/pending {"segments":["*"],"horizon":0}`, 200, `{"segments":{"*":{"usersCount":2,`)
	s.wants(t, `POST /copy/pending {"segments":["a","a OR b"],"horizon":0}`, 400, "element 2")
}

func TestAnEmptyExclusionNeedsConsent(t *testing.T) {
	town := newTown().members(60, map[string]string{"a": "u1 u2", "b": "u2"})
	s := serve(t, town.saves("right", "a AND NOT b").saves("typo", "a AND NOT (b OR bb)"), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	s.wants(t, "GET /audiences/typo/users", 409, `"code":"empty-exclusion","emptySegments":["bb"]}`)
	s.wants(t, "GET /audiences/typo/users?allow_empty_exclusions=false", 409, "empty-exclusion")
	s.wants(t, "GET /audiences/typo/users?allow_empty_exclusions=yes", 400, "true or false")
	s.wants(t, "GET /audiences/typo/users?allow_empty_exclusions=true", 200, `[{"ID":"u1"}]`)
	s.wants(t, "GET /audience/users?q=a+AND+NOT+right", 409, "is a saved audience")
	s.wants(t, "GET /audience/users?q=a+AND+NOT+(b+AND+NOT+none)", 200, `[{"ID":"u1"}]`)
	s.wants(t, "GET /users/u1/audiences", 200, `"audiences":["right"],"warning":`)
	s.wants(t, `POST /users/lookup/audiences?allow_empty_exclusions=true {"ID":"u1"}`, 200, `"audiences":["right","typo"]}`)
}

func TestReplacedSinceAVersion(t *testing.T) {
	s := serve(t, newTown(), Options{})
	const request = `POST /audience/replaced {"q":"a AND NOT news"}`
	s.wants(t, request, 200, `{"replaced":false,"version":"0:8"}`)
	s.wants(t, request, 200, `"replaced":true`, "Headcount-Min-Version: 0:6")
	s.wants(t, request, 200, `"replaced":false`, "Headcount-Min-Version: 0:8")
}

func TestPagesOfMembers(t *testing.T) {
	s := serve(t, newTown().members(60, map[string]string{"a": "secret+1 secret2 secret3", "b": "secret2"}).saves("c", "a and not b"), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	for request, want := range map[string]string{
		"GET /segments/none/users":                        `{"users":[],"next":null}`,
		"GET /audiences/c/users?limit=1":                  `{"users":[{"ID":"secret+1"}],"next":"secret+1"}`,
		"GET /audiences/c/users?limit=1&after=secret%2B1": `{"users":[{"ID":"secret3"}],"next":null}`,
		`POST /audience/users?max_age=3 {"q":"a AND b"}`:  `{"users":[{"ID":"secret2"}],"next":null}`,
	} {
		if got := s.wants(t, request, 200, want); got.header.Get(headerCopyAge) != "3" {
			t.Errorf("%s: %v", request, got)
		}
	}
	for query, words := range map[string]string{"limit=10001": "to 10000:", "format=": "ndjson", "format=csv&limit=5": "all members", "format=csv&format=csv": "twice", "after=%00": "control"} {
		s.wants(t, "GET /segments/a/users?"+query, 400, words)
	}
	s.wants(t, "GET /segments/a/users?consistency=local&max_age=2", 503, "stale")
	if log := s.log.String(); strings.Count(log, `subject=c q="a AND NOT b" format=json users=1`) != 2 || strings.Contains(log, "secret") {
		t.Errorf("the log must say what was listed, but no ID: %s", log)
	}
}

func TestNobodyGainsMemberListsUnasked(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.wants(t, "GET /segments/a/users", 403, "http.member_lists")
	token, secret := access.NewToken("admin", access.All|access.Monitor, "")
	s.SetPolicy(Policy{Tokens: access.NewTokens(token), MemberLists: true})
	s.wants(t, "GET /segments/a/users", 401, "")
	s.wants(t, "GET /segments/a/users", 403, "lacks the role members", "Authorization: Bearer "+secret)
}
