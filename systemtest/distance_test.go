package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// BenchmarkDistantShards times reads on twelve nodes with a round trip of 20 ms between any two. The node that is asked lacks shard 0.
func BenchmarkDistantShards(b *testing.B) {
	var records string
	var ids []string
	for i := range 100 {
		ids = append(ids, fmt.Sprint("u", i))
		records += fmt.Sprintf(`{"ID":"u%d","segment":"s%d"}`+"\n", i, i%2)
	}
	lookup, err := json.Marshal(map[string][]string{"IDs": ids})
	if err != nil {
		b.Fatal(err)
	}
	for _, shards := range []int{1, 16} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			c := harness.NewCluster(b, 12, harness.Settings{Shards: shards})
			for _, n := range c.Nodes {
				harness.DelayPeerPort(b, n, 10*time.Millisecond)
			}
			c.StartAll()
			voters := harness.WaitPlaced(b, c.Nodes, shards)[0].Voters
			base := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return !slices.Contains(voters, n.ID) })].Base
			timed := func(path, body, want string, headers ...string) float64 {
				began := time.Now()
				if err := harness.WantReply(http.MethodPost, base+path, body, http.StatusOK, want, headers...); err != nil {
					b.Fatal(err)
				}
				return time.Since(began).Seconds() * 1000
			}
			timed("/users", records, `"created":100`, "Content-Type: application/x-ndjson")
			timed("/audience/count?consistency=linearizable", `{"q":"s0 OR s1"}`, `"usersCount":100`)
			var audiences, lookups []float64
			for b.Loop() {
				audiences = append(audiences, timed("/audience/count", `{"q":"s0 OR s1"}`, `"usersCount":100`))
				lookups = append(lookups, timed("/users/lookup", string(lookup), `"u99","segments":[{"title":"s1"`))
			}
			slices.Sort(audiences)
			slices.Sort(lookups)
			b.ReportMetric(audiences[len(audiences)/2], "ms/audience")
			b.ReportMetric(lookups[len(lookups)/2], "ms/lookup")
		})
	}
}
