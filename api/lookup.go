package api

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"headcount/fsm"
	"headcount/node"
)

// The bounds of one lookup of many users.
const (
	lookupUsersMax      = 1000
	lookupReplyBytesMax = 16 << 20 // what the Go client accepts
)

// The reasons for which such a lookup is refused.
const (
	reasonLookupKey   = "there is an unknown key: give IDs, written exactly so"
	reasonIDsArray    = `must be an array, such as ["u1","u2"]`
	reasonIDsComma    = "a comma or a closing bracket must follow the ID"
	reasonIDsMany     = "names more than 1000 users: ask for 1000 at most"
	reasonLookupLarge = "these users are in so many segments that the reply would be larger than 16 MiB: ask for fewer at once"
)

// getUser answers with the memberships of one user.
func (x *exchange) getUser() {
	id, ok := x.name(0, "user ID")
	if !ok {
		return
	}
	if memberships, ok := x.memberships(id); ok {
		x.scratch = appendUser(x.scratch[:0], id, memberships, x.who.Prefix)
		x.replyScratch(200)
	}
}

// getMembership answers whether a user is in a segment, and until when.
func (x *exchange) getMembership() {
	id, ok := x.name(0, "user ID")
	if !ok {
		return
	}
	title, ok := x.title(1)
	if !ok {
		return
	}
	memberships, ok := x.memberships(id)
	if !ok {
		return
	}
	reply := appendText(append(x.scratch[:0], `{"ID":`...), string(id))
	reply = appendText(append(reply, `,"segment":`...), string(title))
	if i := slices.IndexFunc(memberships, func(m fsm.Membership) bool { return m.Segment == string(title) }); i >= 0 {
		reply = strconv.AppendInt(append(reply, `,"member":true,"expiredSegment":`...), memberships[i].Expiry, 10)
	} else {
		reply = append(reply, `,"member":false`...)
	}
	x.scratch = append(reply, '}')
	x.replyScratch(200)
}

// memberships reads one user, or refuses the request.
func (x *exchange) memberships(id []byte) ([]fsm.Membership, bool) {
	if !x.checkAge(id) {
		return nil, false
	}
	memberships, err := x.server.service.User(x.read, id)
	if err != nil {
		x.failure(err, problemInternal)
	}
	return memberships, err == nil
}

// postLookup answers with the memberships of many users, in the order of their IDs in the body.
func (x *exchange) postLookup() {
	service, ok := x.audiences()
	if !ok || !x.readQuestion() {
		return
	}
	ids, f := decodeIDs(x.text)
	if f.found() {
		x.problem(problemBadRequest, f.text())
		return
	}
	if !x.checkAge(ids...) {
		return
	}
	x.scratch = append(x.scratch[:0], `{"users":[`...)
	if err := x.appendUsers(service, ids); err != nil {
		x.failure(err, problemInternal)
		return
	}
	x.scratch = append(bytes.TrimSuffix(x.scratch, comma), "]}"...)
	x.replyScratch(200)
}

// appendUsers adds users to the reply in x.scratch, each with a comma after it.
//
// The service refuses users who have too many memberships together. That counts segments beyond the token, of which
// the client must learn nothing. So such users are read in halves, and only the size of the reply is a limit.
func (x *exchange) appendUsers(service audiences, ids [][]byte) error {
	users, err := service.Users(x.read, ids)
	if _, invalid := errors.AsType[*node.Invalid](err); invalid && len(ids) > 1 {
		if err := x.appendUsers(service, ids[:len(ids)/2]); err != nil {
			return err
		}
		return x.appendUsers(service, ids[len(ids)/2:])
	}
	if err != nil {
		return err
	}
	for i, memberships := range users {
		x.scratch = appendUser(x.scratch, ids[i], memberships, x.who.Prefix)
		if len(x.scratch)+len("]}\n") > lookupReplyBytesMax {
			return &node.Invalid{Reason: reasonLookupLarge}
		}
		x.scratch = append(x.scratch, ',')
	}
	return nil
}

// decodeIDs reads the body of a lookup. The IDs alias data.
func decodeIDs(data []byte) (ids [][]byte, _ fault) {
	s := scanner{data: data}
	s.only("IDs", reasonLookupKey, func() {
		if !s.take('[') {
			s.fail("IDs", reasonIDsArray)
		}
		s.space()
		for more := !s.take(']'); more && !s.failed(); {
			if s.space(); len(ids) == lookupUsersMax {
				s.fail("IDs", reasonIDsMany)
			}
			ids = append(ids, s.name("an ID"))
			s.space()
			if more = s.take(','); !more && !s.take(']') {
				s.fail("", reasonIDsComma)
			}
		}
	})
	return ids, s.fault
}

// appendUser appends a user with the memberships of the segments that have a prefix.
func appendUser(dst, id []byte, memberships []fsm.Membership, prefix string) []byte {
	dst = appendText(append(dst, `{"ID":`...), string(id))
	dst = append(dst, `,"segments":[`...)
	empty := len(dst)
	for _, m := range memberships {
		if !strings.HasPrefix(m.Segment, prefix) {
			continue
		}
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		dst = appendText(append(dst, `{"title":`...), m.Segment)
		dst = strconv.AppendInt(append(dst, `,"expiredSegment":`...), m.Expiry, 10)
		dst = append(dst, '}')
	}
	return append(dst, "]}"...)
}
