package api

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/permit"
	"headcount/api/internal/problem"
	"headcount/api/internal/query"
	"headcount/internal/access"
)

// route is one line of the API: a method and a path, and what answers them. HEAD is
// answered like GET.
type route struct {
	method  string
	pattern string // as in openapi.json; a part in braces stands for any name
	serve   func(x *exchange)
	body    bool         // reads a body
	query   query.Params // the parameters it knows
	byUser  bool         // the route reads only the shards of some users, and checks their age itself
	number  int          // in [routeTable.all]; for the metrics

	role   access.Roles // a token needs one of them
	open   bool         // needs no token
	probe  bool         // also answers in plain text on a port that requires TLS, with its status alone
	global bool         // concerns all segments: not for a token with a prefix
	audit  string       // what the audit log calls it; "": it is not logged

	parts []string // of the pattern
	allow string   // the methods of the pattern, for 405
}

// name returns the method and the pattern.
func (r *route) name() string { return strings.TrimSpace(r.method + " " + r.pattern) }

// isWrite reports whether the route needs the cluster's time, and must take effect soon or never.
func (r *route) isWrite() bool { return r.role&^(access.Curate|access.Add) == access.Write }

// isAboutPeople reports whether the route looks up users, or lists them.
func (r *route) isAboutPeople() bool { return r.byUser || r.role == access.Members }

// anyRole admits every token.
const anyRole = access.All | access.Monitor | access.Members | access.Curate | access.Add

// The bounds of a path that can match a route.
const (
	routePartsMax  = 4
	routeParamsMax = 2
)

// servedRoutes is the API. A request goes to the first route that matches it, so a fixed path stands before a pattern
// that would match it too, and the frequent requests stand first.
func servedRoutes() []route {
	return []route{
		{method: "POST", pattern: "/users", serve: (*exchange).postUsers, role: permit.Roles, body: true, query: query.Strict | query.OrderBy | query.Upload},
		{method: "GET", pattern: "/segments/count", serve: (*exchange).getCounts, role: access.Read, query: query.Read | query.Limit | query.At | query.Page | query.CountsFormat},
		{method: "GET", pattern: "/segments", serve: (*exchange).getSegments, role: access.Read, query: query.Read | query.Listing},
		{method: "GET", pattern: "/segments/overlap", serve: (*exchange).getOverlap, role: access.Read, query: query.Read | query.Titles},
		{method: "GET", pattern: "/segments/{title}/count", serve: (*exchange).getCount, role: access.Read, query: query.Read},
		{method: "GET", pattern: "/segments/{title}/forecast", serve: (*exchange).getForecast, role: access.Read, query: query.Read | query.Until | query.Step},
		{method: "GET", pattern: "/segments/{title}/history", serve: (*exchange).getHistory, role: access.Read, query: query.Read | query.From | query.To},
		{method: "GET", pattern: "/history", serve: (*exchange).getAllHistory, role: access.Read, query: query.Read | query.From | query.To | query.Prefix | query.MemberFormat},
		{method: "DELETE", pattern: "/segments/{title}", serve: (*exchange).deleteSegment, role: access.Write, audit: "empty"},
		{method: "POST", pattern: "/segments/{title}/replace", serve: (*exchange).postReplace, role: access.Write, audit: "replace", body: true, query: query.Upload},
		{method: "GET", pattern: "/audience/count", serve: (*exchange).getAudienceCount, role: access.Read, query: query.Read | query.At | query.Expression},
		{method: "POST", pattern: "/audience/count", serve: (*exchange).getAudienceCount, role: access.Read, body: true, query: query.Read | query.At},
		{method: "GET", pattern: "/audience/segments", serve: (*exchange).getAudienceSegments, role: access.Read, query: query.Read | query.At | query.Limit | query.Expression},
		{method: "POST", pattern: "/audience/segments", serve: (*exchange).getAudienceSegments, role: access.Read, body: true, query: query.Read | query.At | query.Limit},
		{method: "POST", pattern: "/users/lookup", serve: (*exchange).postLookup, role: access.Read, body: true, query: query.Read, byUser: true},
		{method: "POST", pattern: "/users/lookup/audiences", serve: (*exchange).postUserAudiences, role: access.Read, body: true, query: query.Read | query.AllowEmpty, byUser: true},
		{method: "POST", pattern: "/users/lookup/expiries", serve: (*exchange).postExpiries, role: access.Read, body: true, query: query.Read, byUser: true},
		{method: "POST", pattern: "/users/lookup/segments", serve: (*exchange).postHoldings, role: access.Read, body: true, query: query.Read, byUser: true},
		{method: "POST", pattern: "/users/lookup/rows", serve: (*exchange).postRemains, role: access.Write, global: true, body: true, query: query.Version},
		{method: "POST", pattern: "/users/lookup/all", serve: (*exchange).postPersonalData, role: access.Members, global: true, audit: "access-request", body: true},
		{method: "GET", pattern: "/users/{ID}", serve: (*exchange).getUser, role: access.Read, query: query.Read, byUser: true},
		{method: "GET", pattern: "/users/{ID}/audiences", serve: (*exchange).getUserAudiences, role: access.Read, query: query.Read | query.AllowEmpty, byUser: true},
		{method: "GET", pattern: "/users/{ID}/segments/{title}", serve: (*exchange).getMembership, role: access.Read, query: query.Read, byUser: true},
		{method: "DELETE", pattern: "/users", serve: (*exchange).deleteUsers, role: access.Write, global: true, audit: "erase", body: true, query: query.Suppress}, // as a POST, it would pass proxies that block erasures
		{method: "DELETE", pattern: "/users/{ID}", serve: (*exchange).deleteUser, role: access.Write, global: true, audit: "erase", query: query.Suppress},
		{method: "DELETE", pattern: "/users/{ID}/segments/{title}", serve: (*exchange).deleteMembership, role: access.Write},
		{method: "GET", pattern: "/audiences", serve: (*exchange).getSavedList, role: access.Read, query: query.Read | query.CountsFormat},
		{method: "GET", pattern: "/audiences/{name}", serve: (*exchange).getSaved, role: access.Read, query: query.Read},
		{method: "PUT", pattern: "/audiences/{name}", serve: (*exchange).putSaved, role: access.Write | access.Curate, audit: "save-audience", body: true},
		{method: "DELETE", pattern: "/audiences/{name}", serve: (*exchange).deleteSaved, role: access.Write | access.Curate, audit: "delete-audience"},
		{method: "GET", pattern: "/audiences/{name}/count", serve: (*exchange).getSavedCount, role: access.Read, query: query.Read | query.At},
		{method: "GET", pattern: "/audiences/{name}/history", serve: (*exchange).getSavedHistory, role: access.Read, query: query.Read | query.From | query.To},
		{method: "GET", pattern: "/segments/{title}/users", serve: (*exchange).getSegmentMembers, role: access.Members, audit: "members", query: query.Members},
		{method: "GET", pattern: "/audience/users", serve: (*exchange).getAudienceMembers, role: access.Members, audit: "members", query: query.Members | query.Expression},
		{method: "POST", pattern: "/audience/users", serve: (*exchange).getAudienceMembers, role: access.Members, audit: "members", body: true, query: query.Members},
		{method: "GET", pattern: "/audiences/{name}/users", serve: (*exchange).getSavedMembers, role: access.Members, audit: "members", query: query.Members},
		{method: "POST", pattern: "/audience/replaced", serve: (*exchange).postReplaced, role: access.Read, body: true, query: query.Version},
		{method: "POST", pattern: "/uploads", serve: (*exchange).postUploads, role: access.Write, body: true},
		{method: "POST", pattern: "/uploads/{upload}", serve: (*exchange).postUpload, role: access.Write, body: true},
		{method: "GET", pattern: "/uploads/{upload}", serve: (*exchange).getUpload, role: access.Write},
		{method: "POST", pattern: "/uploads/{upload}/end", serve: (*exchange).postUploadEnd, role: access.Write}, // proxies block DELETE
		{method: "GET", pattern: "/copy", serve: (*exchange).getCopy, role: access.Read | access.Write | access.Members, query: query.Read},
		{method: "POST", pattern: "/copy/pending", serve: (*exchange).postPending, role: access.Read, body: true, query: query.Version},
		{method: "GET", pattern: "/changes", serve: (*exchange).getChanges, role: access.Members, query: query.Changes}, // it audits pages with events
		{method: "GET", pattern: "/watches", serve: (*exchange).getWatches, role: access.Read, query: query.Read},
		{method: "GET", pattern: "/segments/{title}/watch", serve: (*exchange).getWatch, role: access.Read, query: query.Read},
		{method: "PUT", pattern: "/segments/{title}/watch", serve: (*exchange).putWatch, role: access.Write | access.Curate, audit: "watch"},
		{method: "DELETE", pattern: "/segments/{title}/watch", serve: (*exchange).deleteWatch, role: access.Write | access.Curate, audit: "unwatch"},
		{method: "GET", pattern: "/cluster", serve: (*exchange).getCluster, role: access.Monitor | access.Operate},
		{method: "POST", pattern: "/cluster/join", serve: (*exchange).postJoin, role: access.Operate, global: true, audit: "join", body: true},
		{method: "POST", pattern: "/cluster/leave", serve: (*exchange).postLeave, role: access.Operate, global: true, audit: "leave", body: true},
		{method: "POST", pattern: "/cluster/drain", serve: (*exchange).postDrain, role: access.Operate, global: true, audit: "drain", body: true},
		{method: "POST", pattern: "/cluster/undrain", serve: (*exchange).postUndrain, role: access.Operate, global: true, audit: "undrain", body: true},
		{method: "POST", pattern: "/cluster/split", serve: (*exchange).postSplit, role: access.Operate, global: true, audit: "split", body: true},
		{method: "POST", pattern: "/cluster/settings", serve: (*exchange).postSetting, role: access.Operate, global: true, audit: "set", body: true},
		{method: "GET", pattern: "/cluster/backup", serve: (*exchange).getBackup, role: access.Operate, global: true, audit: "backup", query: query.Read},
		{method: "POST", pattern: "/cluster/resync", serve: (*exchange).postResync, role: access.Operate, global: true, audit: "resync", body: true},
		{method: "POST", pattern: "/cluster/census", serve: (*exchange).postCensus, role: access.Operate, global: true, audit: "census", body: true},
		{method: "POST", pattern: "/cluster/dismiss", serve: (*exchange).postDismiss, role: access.Operate, global: true, audit: "dismiss", body: true},
		{method: "POST", pattern: "/cluster/unsuppress", serve: (*exchange).postUnsuppress, role: access.Operate, global: true, audit: "unsuppress", body: true},
		{method: "GET", pattern: "/token", serve: (*exchange).getToken, role: anyRole},
		{method: "GET", pattern: "/healthz", serve: (*exchange).getHealth, open: true, probe: true},
		{method: "GET", pattern: "/readyz", serve: (*exchange).getReadiness, open: true, probe: true},
		{method: "GET", pattern: "/readyz/full", serve: (*exchange).getStrength, open: true, probe: true},
		{method: "GET", pattern: "/metrics", serve: (*exchange).getMetrics, role: access.Monitor | access.Operate},
		{method: "GET", pattern: "/openapi.json", serve: (*exchange).getOpenAPI, role: anyRole},
		{method: "GET", pattern: "/console", serve: (*exchange).getConsole, open: true},
		{method: "GET", pattern: "/console/{file}", serve: (*exchange).getConsole, open: true},
	}
}

// routeTable is the routes of one server.
type routeTable struct {
	served []route
	all    []route // including the placeholders for requests that match no route

	write, counts                         *route // the routes that the fast path answers too
	unknownPath, unknownMethod, malformed *route
	nearConsole                           *route
}

func newRouteTable(served []route) *routeTable {
	all := slices.Concat(served, []route{
		{pattern: "unknown-path", serve: (*exchange).replyUnknownPath, role: anyRole, body: true, query: query.Any},
		{pattern: "unknown-method", serve: (*exchange).replyUnknownMethod, role: anyRole, body: true, query: query.Any},
		{pattern: "malformed"},
		{pattern: "near-console", serve: (*exchange).leadToConsole, open: true, query: query.Any},
	})
	for i := range all {
		all[i].prepare(all)
		all[i].number = i
	}
	named := func(method, pattern string) *route {
		return &all[slices.IndexFunc(all, func(r route) bool { return r.method == method && r.pattern == pattern })]
	}
	return &routeTable{
		served: all[:len(served)], all: all, write: named("POST", "/users"), counts: named("GET", "/segments/count"),
		unknownPath: named("", "unknown-path"), unknownMethod: named("", "unknown-method"), malformed: named("", "malformed"),
		nearConsole: named("", "near-console"),
	}
}

// prepare fills in what follows from the pattern and the other routes.
func (r *route) prepare(all []route) {
	r.parts = strings.Split(strings.TrimPrefix(r.pattern, "/"), "/")
	var methods []string
	for _, other := range all {
		if other.pattern != r.pattern {
			continue
		}
		methods = append(methods, other.method)
		if other.method == "GET" {
			methods = append(methods, "HEAD")
		}
	}
	r.allow = strings.Join(methods, ", ")
}

// target is what a request asks for.
type target struct {
	route  *route
	allow  string                 // the methods of the path, where it is known
	params [routeParamsMax][]byte // the names in the path, still escaped
	query  []byte                 // without its question mark
}

// find reads the target of a request as it was sent: fasthttp's own view of the path
// is normalised, and would break an ID that holds a slash.
func (t *routeTable) find(method, uri []byte) target {
	path, query, _ := bytes.Cut(pathOf(uri), []byte("?"))
	found := target{route: t.unknownPath, query: query}
	var parts [routePartsMax][]byte
	n := splitPath(path, &parts)
	for i := range t.served {
		r := &t.served[i]
		if !r.match(parts[:n], &found.params) {
			continue
		}
		found.route, found.allow = t.unknownMethod, cmp.Or(found.allow, r.allow)
		if r.method == string(method) || (r.method == "GET" && string(method) == "HEAD") {
			found.route = r
			return found
		}
	}
	if (string(path) == "/" || string(path) == "/console/") && (string(method) == "GET" || string(method) == "HEAD") {
		found.route = t.nearConsole
	}
	return found
}

// pathOf cuts the scheme and the authority off an absolute target, which a request
// through a proxy has.
func pathOf(target []byte) []byte {
	if len(target) > 0 && target[0] == '/' {
		return target
	}
	_, rest, found := bytes.Cut(target, []byte("://"))
	slash := bytes.IndexByte(rest, '/')
	if !found || slash < 0 {
		return nil
	}
	return rest[slash:]
}

// splitPath returns the number of parts, or 0 for a path that no route can match.
func splitPath(path []byte, parts *[routePartsMax][]byte) int {
	if len(path) == 0 || path[0] != '/' {
		return 0
	}
	for n := 1; ; n++ {
		part, rest, more := bytes.Cut(path[1:], []byte("/"))
		parts[n-1] = part
		if !more {
			return n
		}
		if n == routePartsMax {
			return 0
		}
		path = path[len(path)-len(rest)-1:]
	}
}

// match compares the parts of a path, and stores the names among them in params. An empty part is no name.
func (r *route) match(parts [][]byte, params *[routeParamsMax][]byte) bool {
	if len(parts) != len(r.parts) {
		return false
	}
	n := 0
	for i, part := range r.parts {
		switch {
		case part[0] != '{':
			if part != string(parts[i]) {
				return false
			}
		case len(parts[i]) == 0:
			return false
		default:
			params[n] = parts[i]
			n++
		}
	}
	return true
}

func (x *exchange) replyUnknownPath() {
	x.problem(problem.NotFound, "there is no such path: GET /openapi.json lists all paths. No path ends with a slash, and a slash in a name is written %2F")
}

func (x *exchange) replyUnknownMethod() {
	x.ctx.Response.Header.Set(fasthttp.HeaderAllow, x.allow)
	x.problem(problem.Method, "this path does not allow the method: use "+x.allow)
}
