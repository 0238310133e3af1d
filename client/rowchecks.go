package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"unicode/utf8"
)

// The bounds of a request that checks rows. Of the 1 MiB that a node takes, checkedBytesMax leaves room for an
// expression.
const (
	checkedUsersMax = 10_000
	checkedBytesMax = 700 << 10
)

// Expiries is [Client.Member] for many memberships, whose own expiries it ignores. It returns until when each lasts, or 0 for
// none, as for a name that is not valid. It sends one request for up to 10,000, and needs nodes of 0.8.0 or later.
func (c *Client) Expiries(ctx context.Context, memberships []Membership, options ...ReadOption) ([]UnixSeconds, error) {
	r := request{doing: fmt.Sprintf("look up %d memberships", len(memberships)), path: "/users/lookup/expiries"}.with(options)
	expiries := make([]UnixSeconds, 0, len(memberships))
	err := inRequests(len(memberships), func(first, bytesMax int) (int, error) {
		ids, titles := newNameList(len(memberships)), newNameList(len(memberships))
		for _, m := range memberships[first:] {
			if ids.count == checkedUsersMax || len(ids.text)+len(titles.text) > bytesMax {
				break
			}
			ids.add(m.ID)
			titles.add(m.Segment)
		}
		reply := struct {
			Expiries []int64 `json:"expiries"`
		}{make([]int64, 0, ids.count)}
		r.body = slices.Concat([]byte(`{"IDs":[`), ids.text, []byte(`],"titles":[`), titles.text, []byte("]}"))
		if err := c.askEncoded(ctx, r, &reply); err != nil {
			return ids.count, err
		}
		if len(reply.Expiries) != ids.count {
			return 0, fmt.Errorf("%s: the reply has %d expiries for %d memberships", r.doing, len(reply.Expiries), ids.count)
		}
		for _, expiry := range reply.Expiries {
			expiries = append(expiries, UnixSeconds(expiry))
		}
		return ids.count, nil
	})
	if err != nil {
		return nil, err
	}
	return expiries, nil
}

// SegmentBits returns which titles, categories and samples of an expression each user is in, in the form that api/openapi.json describes
// for POST /users/lookup/segments. It sends one request for up to 10,000 users, and needs nodes of 0.8.0 or later.
func (c *Client) SegmentBits(ctx context.Context, ids []string, expression string, horizon UnixSeconds, options ...ReadOption) (bits []byte, _ error) {
	r := request{doing: fmt.Sprintf("look up %d users", len(ids)), path: "/users/lookup/segments"}.with(options)
	if !utf8.ValidString(expression) {
		return nil, fmt.Errorf("%s: the expression is not valid UTF-8", r.doing)
	}
	rest := fmt.Appendf(nil, `],"q":%s,"horizon":%d}`, appendString(nil, expression), int64(horizon))
	err := inRequests(len(ids), func(first, bytesMax int) (int, error) {
		users := newNameList(len(ids))
		for _, id := range ids[first:] {
			if users.count == checkedUsersMax || len(users.text) > bytesMax {
				break
			}
			users.add(id)
		}
		var reply struct {
			Bits []byte `json:"bits"`
		}
		r.body = slices.Concat([]byte(`{"IDs":[`), users.text, rest)
		if err := c.askEncoded(ctx, r, &reply); err != nil {
			return users.count, err
		}
		if len(reply.Bits) == 0 || len(reply.Bits)%users.count != 0 {
			return 0, fmt.Errorf("%s: the reply has %d bytes for %d users", r.doing, len(reply.Bits), users.count)
		}
		bits = append(bits, reply.Bits...)
		return users.count, nil
	})
	if err != nil {
		return nil, err
	}
	return bits, nil
}

// inRequests calls ask until it has asked about all users. ask returns how many users its request had. The requests get smaller
// if a proxy refuses one as too large.
func inRequests(users int, ask func(first, bytesMax int) (count int, _ error)) error {
	for first, bytesMax := 0, checkedBytesMax; first < users; {
		count, err := ask(first, bytesMax)
		switch problem := problemIn(err); {
		case err == nil:
			first += count
		case problem != nil && problem.Status == http.StatusRequestEntityTooLarge && count > 1:
			bytesMax /= 2
		default:
			return err
		}
	}
	return nil
}

// nameList is the elements of a JSON array.
type nameList struct {
	text  []byte
	count int
}

func newNameList(expected int) *nameList {
	const usualBytes = 40
	return &nameList{text: make([]byte, 0, min(expected, checkedUsersMax)*usualBytes)}
}

// add appends a name. If JSON or a request cannot hold it, it appends "", which is nobody's name either.
func (l *nameList) add(name string) {
	if len(name) > nameBytesMax || !utf8.ValidString(name) {
		name = ""
	}
	if l.count > 0 {
		l.text = append(l.text, ',')
	}
	l.text = appendString(l.text, name)
	l.count++
}
