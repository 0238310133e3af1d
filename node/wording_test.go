package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"headcount/internal/errcode"
	"headcount/internal/testenv/scrape"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/transport"
)

func TestAReadAtAnotherNodeGoesByTheKindOfAnError(t *testing.T) {
	holders, empty := startWithEmptyNode(t, 1)
	holder := holders[0]
	answer := holder.reader.Handlers()[peers.KindUser]
	// lookUp has the holder fail once.
	lookUp := func(failure error) error {
		var failed atomic.Bool
		holder.peers.Handle(peers.KindUser, func(ctx context.Context, payload []byte) ([]byte, error) {
			if failed.CompareAndSwap(false, true) {
				return nil, failure
			}
			return answer(ctx, payload)
		})
		_, err := empty.User(Read{}, []byte("ann"))
		return err
	}
	const otherWords = "ganz andere Worte"
	if err := lookUp(&transport.RemoteError{Kind: errcode.PeerBusy, Text: otherWords}); !errors.As(err, new(*Busy)) {
		t.Errorf("the holder is busy: %v", err)
	}
	var writes sync.WaitGroup // a read in flux is repeated at the next change
	ctx, stop := context.WithCancel(t.Context())
	writes.Go(func() { wait.Every(ctx, 10*time.Millisecond, empty.shards.Changed.Notify) })
	err := lookUp(&transport.RemoteError{Kind: errcode.PeerInFlux, Text: otherWords})
	stop()
	writes.Wait()
	if err != nil {
		t.Errorf("the shard has changed during the first attempt: %v", err)
	}
	if err := lookUp(errors.New(otherWords)); !errors.As(err, new(*Behind)) || !strings.Contains(err.Error(), "no replica of shard 0 answers") {
		t.Errorf("the same words without a kind: %v", err)
	}
}

// packed encodes a request of package read.
func packed(request map[string]any) (encoded []byte) {
	codec.NewEncoderBytes(&encoded, new(codec.MsgpackHandle)).MustEncode(request)
	return encoded
}

func question(fields map[string]any) []byte { return packed(map[string]any{"Question": fields}) }

func TestAScanAtALaggingFollowerHasAKindAndCountsAsDisturbed(t *testing.T) {
	holders, _ := startWithEmptyNode(t, 1)
	holder := holders[0]
	request := packed(map[string]any{"Index": 1000000, "Follower": holder.options.Self.ID})
	if _, err := holder.reader.Handlers()[peers.KindOverlap](t.Context(), request); fault.PeerKind(err) != errcode.PeerLagging {
		t.Errorf("the answer is %#v", err)
	}
	metrics := scrape.Samples(t, holder.Collect)
	if !strings.Contains(metrics, `headcount_overlaps_total{outcome="disturbed"} 1`) {
		t.Errorf("it is not counted as disturbed:\n%s", metrics)
	}
}
