package clienttest_test

import (
	"context"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

// The client sends an ID with a slash in the body of its request.
func TestAUserWithAnyIDIsErased(t *testing.T) {
	server, ctx := clienttest.New(t), context.Background()
	c, err := client.New(client.Options{}, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, id := range []string{"ann", "q3Z/k="} {
		if _, err := c.Put(ctx, client.Membership{ID: id, Segment: "vip", Expiry: client.UnixSeconds(time.Now().Add(time.Hour).Unix())}); err != nil {
			t.Fatal(err)
		}
		if written, err := c.Erase(ctx, id); err != nil || written.Status != client.Erased || server.Memberships() != 0 {
			t.Errorf("%s: %+v, %v; %d memberships are left", id, written, err, server.Memberships())
		}
	}
}
