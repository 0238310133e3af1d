package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"headcount/client"
)

// The server answers with the length of each name, behind a proxy that takes 64 KiB.
func TestRowsAreCheckedInRequestsThatAProxyTakes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ IDs, Titles []string }
		if json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&asked) != nil {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		var reply struct {
			Expiries []int  `json:"expiries"`
			Bits     []byte `json:"bits"`
		}
		for _, id := range asked.IDs {
			reply.Expiries, reply.Bits = append(reply.Expiries, len(id)), append(reply.Bits, byte(len(id)))
		}
		_ = json.NewEncoder(w).Encode(reply)
	}))
	defer server.Close()
	c := newClient(t, client.Options{}, server.URL)
	ids, lengths := []string{"\xff", strings.Repeat("x", 1<<20), `"\` + "\n"}, []int{0, 0, 3}
	for i := range 25_000 {
		ids = append(ids, fmt.Sprint(strings.Repeat("u", i%50), i))
		lengths = append(lengths, len(ids[len(ids)-1]))
	}
	var memberships []client.Membership
	for _, id := range ids {
		memberships = append(memberships, client.Membership{ID: id, Segment: "a"})
	}
	expiries, err := c.Expiries(t.Context(), memberships)
	bits, errOfBits := c.SegmentBits(t.Context(), ids, "a", 0)
	if err != nil || errOfBits != nil || len(expiries) != len(ids) || len(bits) != len(ids) {
		t.Fatalf("%d expiries (%v) and %d bytes (%v) for %d users", len(expiries), err, len(bits), errOfBits, len(ids))
	}
	for i, want := range lengths {
		if int(expiries[i]) != want || int(bits[i]) != want {
			t.Fatalf("user %d has the answers %d and %d, want %d", i, expiries[i], bits[i], want)
		}
	}
}
