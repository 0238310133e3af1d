package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

// Put a user into a segment, and read a count that includes the write.
func Example() {
	node, stop := startExampleNode()
	defer stop()
	ctx := context.Background()

	// With a real cluster, pass the URLs of several nodes.
	headcount, err := client.New(client.Options{RetriesMax: 5}, node.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer headcount.Close()

	put, err := headcount.Put(ctx, client.Membership{ID: "u104010", Segment: "sports", Lifetime: client.For(24 * time.Hour)})
	if err != nil {
		log.Fatal(err)
	}
	count, err := headcount.Count(ctx, "sports", client.AtLeast(put.Version))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(put.Status, count)
	// Output: created 1
}

// The error of a write says whether the write may have taken effect.
func ExampleClient_Put_errors() {
	node, stop := startExampleNode()
	defer stop()
	node.FailNext(
		clienttest.Fault{Status: http.StatusServiceUnavailable},
		clienttest.Fault{Status: http.StatusGatewayTimeout, Applied: true},
	)

	// Without RetriesMax, the client returns these errors instead of retrying.
	headcount, err := client.New(client.Options{}, node.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer headcount.Close()

	membership := client.Membership{ID: "u104010", Segment: "sports", Expiry: client.Never}
	for range 3 {
		put, err := headcount.Put(context.Background(), membership)
		switch {
		case errors.Is(err, client.ErrNotApplied):
			fmt.Println("the write did not take effect")
		case errors.Is(err, client.ErrUnknown):
			fmt.Println("the write may have taken effect")
		default:
			fmt.Println("the write is committed:", put.Status)
		}
	}
	// Output:
	// the write did not take effect
	// the write may have taken effect
	// the write is committed: unchanged
}

// A Writer records page views in batches, so that the caller does not wait for the network.
func ExampleWriter() {
	node, stop := startExampleNode()
	defer stop()
	ctx := context.Background()

	headcount, err := client.New(client.Options{}, node.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer headcount.Close()

	writer, err := headcount.NewWriter(client.WriterOptions{
		Failed: func(c client.Change, err error) { log.Printf("put a user into %s: %v", c.Segment, err) },
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, id := range []string{"ann", "bob", "ann"} {
		writer.Add(ctx, client.Membership{ID: id, Segment: "sports"})
	}

	// Flush is needed only to read these writes at once. Close also sends what is left.
	version, err := writer.Flush(ctx)
	if err != nil {
		log.Fatal(err)
	}
	count, err := headcount.Count(ctx, "sports", client.AtLeast(version))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("users in sports:", count)

	if err := writer.Close(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: users in sports: 2
}

// Erase ends all memberships of a user.
func ExampleClient_Erase() {
	node, stop := startExampleNode()
	defer stop()
	ctx := context.Background()

	headcount, err := client.New(client.Options{RetriesMax: 5}, node.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer headcount.Close()

	for _, segment := range []string{"sports", "travel"} {
		if _, err := headcount.Put(ctx, client.Membership{ID: "ann", Segment: segment}); err != nil {
			log.Fatal(err)
		}
	}
	erased, err := headcount.Erase(ctx, "ann")
	if err != nil {
		log.Fatal(err)
	}
	user, err := headcount.User(ctx, "ann", client.AtLeast(erased.Version))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s, with %d segments left\n", erased.Status, len(user.Segments))
	// Output: erased, with 0 segments left
}

// startExampleNode starts a fake node, and returns the function that stops it.
func startExampleNode() (node *clienttest.Server, stop func()) {
	var t exampleTB
	node = clienttest.New(&t)
	return node, t.cleanup
}

// exampleTB stands in for the test that an example lacks. clienttest.New only calls Cleanup, once.
type exampleTB struct {
	testing.TB
	cleanup func()
}

func (t *exampleTB) Cleanup(f func()) { t.cleanup = f }
