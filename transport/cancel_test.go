package transport

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestOnlyACancelableCallEndsItsHandler(t *testing.T) {
	began := make(chan context.Context)
	b, address := startPeer(t, peerOptions{handle: func(ctx context.Context, payload []byte) ([]byte, error) {
		if len(payload) > 0 {
			began <- ctx
			<-ctx.Done()
		}
		return nil, nil
	}})
	a, _ := startPeer(t, peerOptions{})
	giveUp := func() (handler context.Context) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			handler = <-began
			// A reply meanwhile, so that the connection is not given up as silent.
			if _, err := a.Call(ctx, address, kindEcho, nil); err != nil {
				t.Error(err)
			}
			cancel()
		}()
		if _, err := a.Call(ctx, address, kindEcho, []byte("hang")); !errors.Is(err, ErrNoReply) {
			t.Fatalf("a call that was given up: %v", err)
		}
		return handler
	}
	plain := giveUp()
	if giveUp() != plain {
		t.Error("a request that cannot be canceled has a context of its own")
	}
	a.MakeCancelable(kindEcho)
	b.MakeCancelable(kindEcho)
	cancelable := giveUp()
	if _, err := a.Call(t.Context(), address, kindEcho, nil); err != nil { // the peer has read all that came before
		t.Fatal(err)
	}
	if plain.Err() != nil || cancelable.Err() == nil {
		t.Errorf("the handler of the plain call has %v, that of the cancelable one %v", plain.Err(), cancelable.Err())
	}
}

func TestAReplyThatIsTooLongFailsOnlyItsRequest(t *testing.T) {
	_, address := startPeer(t, peerOptions{handle: func(context.Context, []byte) ([]byte, error) {
		return make([]byte, RequestBytesMax+1), nil
	}})
	a, _ := startPeer(t, peerOptions{})
	_, err := a.Call(t.Context(), address, kindEcho, nil)
	if remote, ok := errors.AsType[*RemoteError](err); !ok || !strings.Contains(remote.Text, "more than a reply may have") {
		t.Error(err)
	}
}
