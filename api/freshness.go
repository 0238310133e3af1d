package api

import (
	"fmt"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/consistency"
	"headcount/api/internal/problem"
	"headcount/api/internal/query"
)

const (
	headerMinVersion = "Headcount-Min-Version"
	headerAge        = "Headcount-Age"
	// ageUntold is the greatest age at which the reply to a local read has no Headcount-Age header.
	ageUntold = time.Second
)

// ageCheck is the result of [exchange.checkAge]. It is zero for a request that has no age.
type ageCheck struct {
	at  time.Time
	age time.Duration
}

// checkAge tells the age of a local read before the read begins, or refuses the read. users are the IDs that are read; without
// any, the read is of all shards. [exchange.recheckAge] must follow a read that succeeds.
func (x *exchange) checkAge(users ...[]byte) (_ ageCheck, ok bool) {
	if x.route.query&query.MaxAge == 0 || x.read.Linearizable {
		return ageCheck{}, true
	}
	now := time.Now()
	age := x.ageOf(now, users)
	return ageCheck{now, age}, x.tellAge(age)
}

// recheckAge tells a greater age, or refuses the read, if the node has got older counts than the first check knew of. A read can
// wait for many seconds, and a shard's counts may meanwhile begin to come from a replica that is further behind. The time that
// the read itself has taken does not count.
func (x *exchange) recheckAge(first ageCheck, users ...[]byte) bool {
	if first.at.IsZero() {
		return true
	}
	now := time.Now()
	age := x.ageOf(now, users) - now.Sub(first.at)
	return age <= first.age || x.tellAge(age)
}

// ageOf returns the age of the users' shards, or of all shards if there are no users.
func (x *exchange) ageOf(now time.Time, users [][]byte) time.Duration {
	age := x.server.service.Age(now)
	if s := x.server.sharded; s != nil && len(users) > 0 && age > ageUntold {
		age = 0
		for _, id := range users {
			age = max(age, s.UserAge(id))
		}
	}
	return age
}

// tellAge sets Headcount-Age for an age above ageUntold, and refuses the read if the age exceeds max_age.
func (x *exchange) tellAge(age time.Duration) bool {
	if age <= ageUntold {
		return true
	}
	seconds := wholeSeconds(age)
	x.ctx.Response.Header.Set(headerAge, strconv.FormatInt(seconds, 10))
	if !x.asked.Has(query.MaxAge) || seconds <= x.asked.MaxAge {
		return true
	}
	x.ctx.Response.Header.Del(fasthttp.HeaderContentDisposition) // a reply that was ready may have been a download
	x.problem(problem.Stale, fmt.Sprintf("this node may lack the writes of the last %d s: ask another node, or allow a larger max_age while a shard is down", seconds))
	return false
}

// wholeSeconds rounds an age up.
func wholeSeconds(age time.Duration) int64 { return int64((age + time.Second - 1) / time.Second) }

// parseMinVersion reads which writes the client wants to see into x.read. It returns why that is refused, or "".
func (x *exchange) parseMinVersion() (reason string) {
	values := x.ctx.Request.Header.PeekAll(headerMinVersion)
	if len(values) == 0 {
		return ""
	}
	if len(values) > 1 {
		return headerMinVersion + " is given twice: give it once"
	}
	token, err := consistency.Parse(x.token, values[0])
	if err != nil {
		return headerMinVersion + " " + err.Error()
	}
	x.token, x.read.Min = token, token
	return ""
}
