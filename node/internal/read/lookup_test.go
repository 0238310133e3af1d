package read

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"headcount/node/internal/fault"
)

func TestFewLookupsOfOtherNodesAreAnsweredAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish := make(chan struct{})
		answer := admitLookups(func(context.Context, []byte) ([]byte, error) {
			<-finish
			return nil, nil
		})
		ask := func() {
			if _, err := answer(t.Context(), nil); err != nil {
				t.Error(err)
			}
		}
		var others sync.WaitGroup
		for range peerLookupsMax {
			others.Go(ask)
		}
		synctest.Wait()
		if _, err := answer(t.Context(), nil); !errors.As(err, new(*fault.Busy)) {
			t.Errorf("one more: %v", err)
		}
		others.Go(ask) // it waits for its turn
		synctest.Wait()
		close(finish)
		others.Wait()
	})
}
