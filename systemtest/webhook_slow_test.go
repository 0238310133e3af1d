package systemtest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestASlowReceiverGetsSmallerBatches(t *testing.T) {
	harness.ParallelLight(t)
	const users, inTime = 16, 7
	var stored atomic.Int64
	receiver := serveSite(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Data struct{ Changes []any } }
		body, _ := io.ReadAll(r.Body) // a part of it is no JSON
		if json.Unmarshal(body, &message) != nil || len(message.Data.Changes) > inTime {
			<-r.Context().Done()
			return
		}
		stored.Add(int64(len(message.Data.Changes)))
	}))
	section := fmt.Sprintf("changes: {webhooks: [{name: crm, url: %q, segments: [vip], timeout: 1s, secret: whsec_%s}]}\n", receiver, base64.StdEncoding.EncodeToString(make([]byte, 32)))
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: follow.Allowed + section})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	follow.Watch(t, c.Nodes[0], "vip")
	importList(t, c.Nodes[0].Base, "vip", "u", users).Want(t, 0, "created")
	harness.Eventually(t, time.Minute, "all events", func() error {
		if got := stored.Load(); got < users {
			return fmt.Errorf("the receiver has %d of %d", got, users)
		}
		return nil
	})
}
