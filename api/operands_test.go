package api

import (
	"fmt"
	"testing"

	"headcount/internal/audience"
	"headcount/node"
)

// InSample has the users whose IDs end in an even digit.
func (t *town) InSample(id []byte, _ audience.Operand) bool { return id[len(id)-1]%2 == 0 }

func (t *town) CheckOperands(operands audience.Operands) error {
	if t.hasOldNode && (operands.Has(audience.Category) || operands.Has(audience.Sample)) {
		return &node.Refused{Reason: "upgrade n3"}
	}
	return nil
}

func (t *town) isIn(expiries map[membershipKey]int64, id string, o audience.Operand, at int64) bool {
	if o.Kind == audience.Category {
		for key, expiry := range expiries {
			if key.id == id && o.Matches(key.segment) && expiry > at {
				return true
			}
		}
	}
	return o.Kind == audience.Segment && expiries[membershipKey{id, o.Name}] > at || o.Kind == audience.Sample && t.InSample([]byte(id), o)
}

func TestCategoriesAndSamples(t *testing.T) {
	town := newTown().members(60, map[string]string{"car:a": "u1 u2", "car:b": "u2 u3", "no:mail": "u3", "news": "u1"})
	town.saves("cars", "car:* AND NOT no:*").saves("control", "car:* AND SAMPLE(50%, x)").saves("typo", "car:* AND NOT non:*")
	s := serve(t, town, Options{})
	s.SetPolicy(Policy{MemberLists: true})
	s.wants(t, "GET /audience/count?q=car:*+OR+bus:*", 200, `{"usersCount":3,"emptySegments":["bus:*"]}`)
	s.wants(t, "GET /audience/segments?q=car:*", 200, `"segments":[{"title":"news","usersCount":1},{"title":"no:mail","usersCount":1}]`)
	s.wants(t, `GET /audience/count?q="car:*"`, 200, "looks like a category")
	s.wants(t, "GET /audiences/typo/users", 409, `"code":"empty-exclusion","emptySegments":["non:*"]}`)
	s.wants(t, "GET /audience/users?q=news+AND+NOT+SAMPLE(50%25,x)", 200, `{"users":[{"ID":"u1"}],"next":null}`)
	s.wants(t, "GET /users/u1/audiences", 200, `"audiences":["cars"],"warning":`)
	s.wants(t, "GET /users/u2/audiences", 200, `"audiences":["cars","control"],"warning":`)
	s.wants(t, "GET /users/u3/audiences?allow_empty_exclusions=true", 200, `"audiences":["typo"]}`)
}

func TestNoRouteTakesNewFormsBeforeAllNodesDo(t *testing.T) {
	town := newTown().members(60, map[string]string{"a": "u1"})
	town.hasOldNode = true
	s := serve(t, town, Options{})
	s.SetPolicy(Policy{MemberLists: true})
	for _, request := range []string{
		`POST /audience/count {"q":%q}`, `POST /audience/segments {"q":%q}`, `POST /audience/users {"q":%q}`, `POST /audience/replaced {"q":%q}`,
		`PUT /audiences/x {"q":%q}`, `POST /users/lookup/segments {"IDs":["u1"],"q":%q,"horizon":0}`,
	} {
		s.wants(t, fmt.Sprintf(request, "a*"), 409, "upgrade n3")
		s.wants(t, fmt.Sprintf(request, "a AND SAMPLE(1%, x)"), 409, "upgrade n3")
	}
	s.wants(t, `POST /copy/pending {"segments":["a*"],"horizon":0}`, 409, "upgrade n3")
	s.wants(t, `PUT /audiences/x {"q":"\"a*\" OR SAMPLE"}`, 201, "")
}

func TestMembersAtAFutureTime(t *testing.T) {
	s := serve(t, newTown().members(60, map[string]string{"a": "u1"}).members(600, map[string]string{"a": "u2"}), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	s.wants(t, "GET /segments/a/users?at=1760000060", 200, `{"users":[{"ID":"u2"}]`)
	s.wants(t, "GET /segments/a/users?at=1750000000", 400, "in the past")
}
