package health

import (
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
)

func TestJoiningAndLeavingAreNoCauseForAlarm(t *testing.T) {
	for state, want := range map[cluster.NodeState]finding.Severity{cluster.Joining: finding.Info, cluster.Leaving: finding.Info, cluster.Member: finding.Warning} {
		if got := notReady(state, []string{"a", "b", "c", "d"}); got.Severity != want || !strings.Contains(got.Message, "a; b; c; and more") {
			t.Errorf("%s: %#v", state, got)
		}
	}
}
