package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node"
)

func (t *town) Expiries(_ context.Context, r node.Read, ids [][]byte, titles []string) ([]int64, error) {
	expiries := make([]int64, len(ids))
	for i, id := range ids {
		held, err := t.User(r, id)
		if err != nil {
			return nil, err
		}
		if at := slices.IndexFunc(held, func(m fsm.Membership) bool { return m.Segment == titles[i] }); at >= 0 {
			expiries[i] = held[at].Expiry
		}
	}
	return expiries, nil
}

func (t *town) Holdings(ctx context.Context, r node.Read, ids [][]byte, operands audience.Operands, horizon int64) (audience.Holdings, error) {
	titles := operands.Labels()
	held := audience.NewHoldings(len(ids), len(titles))
	for user, id := range ids {
		expiries, err := t.Expiries(ctx, r, slices.Repeat([][]byte{id}, len(titles)), titles)
		if err != nil {
			return held, err
		}
		for title, expiry := range expiries {
			if expiry > 0 {
				held.Add(user, title, expiry > horizon)
			}
		}
	}
	return held, nil
}

func TestRowsAreChecked(t *testing.T) {
	s := serve(t, newTown().members(60, map[string]string{"a": "u1 u2", "b": "u2"}), Options{})
	const expiry = 1760000060
	s.wants(t, `POST /users/lookup/expiries {"IDs":["u1","u1","\u00752",""],"titles":["a","b","b","a"]}`, 200, fmt.Sprintf(`{"expiries":[%d,0,%[1]d,0]}`, expiry))
	s.wants(t, `POST /users/lookup/expiries {"IDs":[],"titles":[]}`, 200, `{"expiries":[]}`)
	s.wants(t, `POST /users/lookup/expiries {"IDs":["u1"],"titles":[]}`, 400, "one title for each ID")
	s.wants(t, `POST /users/lookup/expiries {"IDs":[`+strings.Repeat(`"u",`, checkedUsersMax)+`"u"],"titles":[]}`, 400, "more than 10000")

	const question = `POST /users/lookup/segments {"IDs":["u1","u2","nobody"],"q":"a AND NOT b OR a","horizon":%d}`
	s.wants(t, fmt.Sprintf(question, expiry-1), 200, `{"bits":"Aw8A"}`) // 0b0011, 0b1111, 0
	s.wants(t, fmt.Sprintf(question, expiry), 200, `{"bits":"AQUA"}`)   // 0b0001, 0b0101, 0
	s.wants(t, `POST /users/lookup/segments {"IDs":["u1"],"q":"a b","horizon":0}`, 400, "operator is missing")
}
