package transport

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"headcount/internal/errcode"
)

var errorKinds = []errcode.PeerKind{errcode.PeerOther, errcode.PeerUnknownRequest, errcode.PeerBusy, errcode.PeerInFlux, errcode.PeerLagging}

func TestAnErrorKeepsItsKindWhateverItSays(t *testing.T) {
	var failure atomic.Pointer[error]
	a, _ := startPeer(t, peerOptions{node: "a"})
	_, address := startPeer(t, peerOptions{handle: func(context.Context, []byte) ([]byte, error) { return nil, *failure.Load() }})
	ask := func(kind Kind, fails error) *RemoteError {
		t.Helper()
		failure.Store(&fails)
		_, err := a.Call(t.Context(), address, kind, nil)
		remote, ok := errors.AsType[*RemoteError](err)
		if !ok {
			t.Fatalf("%v gives %v", fails, err)
		}
		return remote
	}
	for _, kind := range errorKinds {
		got := ask(kindEcho, &RemoteError{Kind: kind, Text: "ganz andere Worte"})
		if got.Kind != kind {
			t.Errorf("kind %d arrives as %d", kind, got.Kind)
		}
		for _, other := range []error{errors.New(got.Text), fmt.Errorf("%w", got), &RemoteError{Text: got.Text}} {
			if again := ask(kindEcho, other); again.Kind != errcode.PeerOther {
				t.Errorf("%T with the words %q arrives as kind %d", other, other, again.Kind)
			}
		}
	}
	if got := ask(KindRaft-1, nil); got.Kind != errcode.PeerUnknownRequest {
		t.Errorf("a request without a handler: %+v", got)
	}
}
