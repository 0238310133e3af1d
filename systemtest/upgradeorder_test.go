package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

const removalOrder = 1042

// removeInOrder leaves nothing of a user but an order value.
func removeInOrder(t *testing.T, n *harness.Node, id string) {
	t.Helper()
	postInOrder(t, n, id, `"remove":true`, removalOrder)
}

// wantOrderRemembered wants exactly the value that [removeInOrder] has left: an addition loses with it, and wins with the next.
func wantOrderRemembered(t *testing.T, n *harness.Node, id string) {
	t.Helper()
	for _, order := range []int{removalOrder, removalOrder + 1} {
		got := postInOrder(t, n, id, `"expiresIn":"never"`, order)
		if strings.Contains(string(got.Body), "superseded") != (order == removalOrder) {
			t.Errorf("%s was removed at %d, and an addition at %d gets %v", id, removalOrder, order, got)
		}
	}
}

func postInOrder(t *testing.T, n *harness.Node, id, change string, order int) (got harness.Reply) {
	t.Helper()
	body := fmt.Appendf(nil, `{"ID":%q,"segment":%q,%s,"sequence":%d}`, workload.Unmodelled+id, workload.Unmodelled+"ordered", change, order)
	harness.Eventually(t, time.Minute, "an ordered write", func() (err error) { // a leader may be missing
		got, err = harness.Send(t.Context(), harness.Request{Method: http.MethodPost, URL: n.Base + "/users?order_by=sequence", Body: body})
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
	return got
}
