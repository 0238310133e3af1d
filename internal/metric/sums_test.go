package metric

import (
	"maps"
	"testing"
)

func TestSumsAddUpTheSeriesOfAName(t *testing.T) {
	const exposition = `# HELP version Raised by 1
version 4
used_bytes{shard="0"} 1e3
used_bytes{shard="1",why="a {b} 7"} 24

empty{shard="0"} 0
cut{shard="0"}
404
`
	if got, want := Sums([]byte(exposition)), (map[string]float64{"version": 4, "used_bytes": 1024, "empty": 0}); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
