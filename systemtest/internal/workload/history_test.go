//go:build linux

package workload

import (
	"testing"

	"github.com/anishathalye/porcupine"
)

func TestHarnessJudgesHistories(t *testing.T) {
	put := action{method: "POST", expiry: 3}
	read := action{method: "GET"}
	written, nothing := held{3, 0}, held{}
	for _, h := range []struct {
		name string
		want bool
		then []porcupine.Operation
	}{
		{"a read after a write sees it", true, []porcupine.Operation{{Input: read, Call: 3, Output: written, Return: 4}}},
		{"a read after a write misses it", false, []porcupine.Operation{{Input: read, Call: 3, Output: nothing, Return: 4}}},
		{"a read beside a write misses it", true, []porcupine.Operation{{Input: read, Call: 1, Output: nothing, Return: 4}}},
		{"a repeated write is new again", false, []porcupine.Operation{{Input: put, Call: 3, Output: "created", Return: 4}}},
		{"a deletion of unknown outcome comes late", true, []porcupine.Operation{
			{Input: action{method: "DELETE", segment: -1}, Call: 3, Return: 100},
			{Input: read, Call: 5, Output: written, Return: 6},
			{Input: read, Call: 7, Output: nothing, Return: 8},
		}},
	} {
		done := append(h.then, porcupine.Operation{Input: put, Call: 0, Output: "created", Return: 2})
		if got := porcupine.CheckOperations(historyModel, done); got != h.want {
			t.Errorf("%s: %v, want %v", h.name, got, h.want)
		}
	}
}
