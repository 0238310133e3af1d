//go:build linux

package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// Lasting is a membership that outlasts any test.
func Lasting(id, segment string) Record {
	return Record{Membership{id, segment}, time.Now().AddDate(0, 0, 300).Unix()}
}

// PostOf is the request for a single write.
func PostOf(n *harness.Node, r Record) harness.Request {
	body, err := json.Marshal(RecordJSON(r))
	if err != nil {
		panic(err) // a map of strings and numbers
	}
	return harness.Request{Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/json", Body: body}
}

// MustWrite posts one record to one node, once, and wants it acknowledged.
func MustWrite(t testing.TB, n *harness.Node, r Record) harness.Reply {
	t.Helper()
	got, err := harness.Send(context.Background(), PostOf(n, r))
	if err != nil {
		t.Fatal(err)
	}
	if got.Status != http.StatusCreated && got.Status != http.StatusOK {
		t.Fatalf("POST /users to %s: %v", n.ID, got)
	}
	return got
}

// MustWriteEventually allows for an election.
func MustWriteEventually(t *testing.T, n *harness.Node, r Record) {
	t.Helper()
	harness.Eventually(t, 20*time.Second, "a write to "+n.ID, func() error {
		got, err := harness.Send(context.Background(), PostOf(n, r))
		if err != nil {
			return err
		}
		if got.Status >= 300 {
			return errors.New(got.String())
		}
		return nil
	})
}

// WriteMany adds users to a segment by one request, which may be repeated.
func WriteMany(t *testing.T, n *harness.Node, prefix string, users int, want Model) {
	t.Helper()
	var body bytes.Buffer
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range users {
		r := Record{Membership{fmt.Sprintf("%s-%d", prefix, i), Segments[0]}, expiry}
		fmt.Fprintf(&body, "{\"ID\":%q,\"segment\":%q,\"expiredSegment\":%d}\n", r.ID, r.Segment, expiry)
		want.Write(r)
	}
	harness.Eventually(t, 20*time.Second, "writes to "+n.ID, func() error {
		got, err := harness.Send(context.Background(), harness.Request{Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/x-ndjson", Body: body.Bytes()})
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
}
