package systemtest

import (
	"testing"

	"headcount/systemtest/internal/harness"
)

func TestReplaceLeavesNothingBehindTheSampleProxy(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{Shards: 1}, "")
	text, _ := manySegments(1, 3)
	result := harness.Command(t, "import", "--replace", "--url", harness.StartHAProxy(t, []*harness.Node{n, n, n}), harness.WriteInput(t, "new.csv", text))
	result.Want(t, 1, "before the upload")
	result.Want(t, 1, "HEADCOUNT_FORWARD_ERASING")
	wantCounts(t, n, "", nil)
}
