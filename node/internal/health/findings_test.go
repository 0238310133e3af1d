package health

import (
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/peers"
)

func TestJoiningAndLeavingAreNoCauseForAlarm(t *testing.T) {
	for state, want := range map[cluster.NodeState]finding.Severity{cluster.Joining: finding.Info, cluster.Leaving: finding.Info, cluster.Member: finding.Warning} {
		if got := notReady(state, []string{"a", "b", "c", "d"}); got.Severity != want || !strings.Contains(got.Message, "a; b; c; and more") {
			t.Errorf("%s: %#v", state, got)
		}
	}
}

func TestOnlyKnownTokensAreCompared(t *testing.T) {
	ids := []string{"n1", "n2", "n3", "older", "silent"}
	reports := map[string]peers.Report{"n1": {Tokens: "a"}, "n2": {Tokens: "a"}, "n3": {Tokens: "a"}, "older": {}}
	if found := tokenFindings(ids, reports); found != nil {
		t.Errorf("equal tokens: %q", found)
	}
	reports["n2"] = peers.Report{Tokens: "b"}
	if found := tokenFindings(ids, reports); len(found) != 1 || !strings.HasSuffix(found[0].Message, "on n1, n3; another on n2") {
		t.Errorf("different tokens: %q", found)
	}
}
