package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/node/internal/peers"
)

func TestALookupThroughAnotherNode(t *testing.T) {
	const segments = 200
	holders, empty := startWithEmptyNode(t, 1)
	records := []fsm.Record{put("ann", "ads-1", nextWeek)}
	for i := range segments - 1 {
		records = append(records, put("ann", fmt.Sprintf("%0100d", i), nextWeek))
	}
	version := mustWriteAll(t, empty, records)
	r, ids := Read{Min: version}, slices.Repeat([][]byte{[]byte("ann")}, 1000)
	var replies []int // their sizes
	var mu sync.Mutex
	holders[0].peers.Handle(peers.KindUsers, func(ctx context.Context, payload []byte) ([]byte, error) {
		reply, err := holders[0].reader.Handlers()[peers.KindUsers](ctx, payload)
		if err != nil { // an attempt that lookUp repeats
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		replies = append(replies, len(reply))
		return reply, nil
	})
	lookUp := func(ids [][]byte, prefix string, each int) []int {
		users, err := empty.Users(t.Context(), r, ids, prefix)
		// A busy machine may outlast the second that a replica has.
		for began := time.Now(); errors.As(err, new(*Behind)) && time.Since(began) < 2*time.Minute; {
			users, err = empty.Users(t.Context(), r, ids, prefix)
		}
		if err != nil || len(users) != len(ids) || slices.ContainsFunc(users, func(held []fsm.Membership) bool { return len(held) != each }) {
			t.Fatalf("with the prefix %q: %d users, %v", prefix, len(users), err)
		}
		mu.Lock()
		defer mu.Unlock()
		sizes := replies
		replies = nil
		return sizes
	}
	if sizes := lookUp(ids, "ads-", 1); slices.Min(sizes) != slices.Max(sizes) || sizes[0] < len(ids)*len("ads-1") {
		t.Errorf("segments beyond the prefix have caused replies of %v bytes", sizes)
	}
	if sizes := lookUp(ids[:120], "", segments); slices.Max(sizes) > 1<<20 {
		t.Errorf("replies of %v bytes", sizes)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	for _, n := range []*Node{holders[0], empty} {
		if _, err := n.Users(gone, Read{}, ids, "ads-"); !errors.As(err, new(*Behind)) {
			t.Errorf("after the client has left: %v", err)
		}
	}
}
