package configdiff

import (
	"slices"
	"testing"

	"headcount/internal/config"
)

func TestKeys(t *testing.T) {
	parse := func(text string) config.Config {
		t.Helper()
		c, err := config.Parse("cluster.yml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return *c
	}
	const node = `nodes: [{id: n1, http: "127.0.0.1:1", peer: "127.0.0.1:2", gossip: "127.0.0.1:3"`
	before := parse(node + "}]")
	after := parse(node + ", listen: 0.0.0.0}]\ncluster: {split_at: 1GiB}\nhttp: {connections_per_ip_max: 5}\nlog: {level: warn}")
	want := []string{"cluster.split_at", "http.connections_per_ip_max", "log.level", "nodes.listen"}
	if got := slices.Sorted(slices.Values(Keys(before, after))); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Keys(before, before); got != nil {
		t.Errorf("a configuration differs from itself in %q", got)
	}
}
