package api

import (
	"fmt"
	"strconv"
	"time"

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

// checkAge sets Headcount-Age if a local read may be older than ageUntold, and refuses the read if that exceeds max_age. users
// are the IDs that are read; without any, the read is of all shards.
func (x *exchange) checkAge(users ...[]byte) bool {
	if x.route.query&query.MaxAge == 0 || x.read.Linearizable {
		return true
	}
	age := x.server.service.Age(time.Now())
	if s := x.server.sharded; s != nil && len(users) > 0 && age > ageUntold {
		age = 0
		for _, id := range users {
			age = max(age, s.UserAge(id))
		}
	}
	if age <= ageUntold {
		return true
	}
	seconds := wholeSeconds(age)
	x.ctx.Response.Header.Set(headerAge, strconv.FormatInt(seconds, 10))
	if !x.asked.Has(query.MaxAge) || seconds <= x.asked.MaxAge {
		return true
	}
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
