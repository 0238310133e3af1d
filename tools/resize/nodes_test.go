package resize_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"headcount/client"
	"headcount/tools/resize"
)

func TestJoinSaysIfTheNodeGotNothing(t *testing.T) {
	for status, want := range map[string]string{
		`"shards":[{"voters":["n1"]}],"placement":["there is no room"]`:                    "n4 has joined, but holds no shard\nthere is no room\n",
		`"shards":[{"voters":["n1"]},{"voters":["n4"]}],"placement":["memory stays full"]`: "memory stays full\n",
		`"shards":[{"voters":["n4"]}]`:                                                     "",
		`"shards":[{}]`:                                                                    "", // every node holds every shard
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"nodes":[{"id":"n4","state":"member","alive":true}],%s}`, status)
		}))
		defer node.Close()
		headcount, err := client.New(client.Options{}, node.URL)
		if err != nil {
			t.Fatal(err)
		}
		defer headcount.Close()
		var said strings.Builder
		if err := resize.Join(t.Context(), headcount, "n4", "127.0.0.1:1", &said); err != nil || said.String() != want {
			t.Errorf("%s: %q, %v", status, said.String(), err)
		}
	}
}
