package cli

import (
	"fmt"
	"maps"
	"testing"
)

func TestALargeLossNeedsAFlag(t *testing.T) {
	node := serveEmpty(t)
	text := "id,segment\n"
	for title, members := range map[string]int{"cooking": 100, "cuisine": 1, "most": 74, "small": 99, "one": 1} {
		for i := range members {
			text += fmt.Sprintf("u%d,%s\n", i, title)
		}
	}
	status, said := importText(t, text, "--expires-in", "1d")
	wantSaid(t, status, said, exitOK)

	wantPrinted(t, "replace|cooking|cuisine", exitFailed, `.*from 100 members to 1, .*give --max-shrink 99%; nothing was replaced\n`)
	wantPrinted(t, "replace|cooking|most|--yes", exitFailed, `.*give --max-shrink 26%; nothing was replaced\n`)
	wantPrinted(t, "replace|cooking|misspelt", exitFailed, `.*404.*`)
	wantPrinted(t, "rename|cooking|cuisine", exitFailed, `.*"cuisine" has 1 member, .*nothing was renamed\n`)
	wantPrinted(t, "rename|misspelt|new", exitFailed, `.*404.*`)
	wantPrinted(t, "rename|cooking|cook", exitOK, `renamed\n`)
	wantPrinted(t, "replace|cook|most|--max-shrink|26%", exitOK, `replaced\n`)
	wantPrinted(t, "replace|small|one|--max-shrink|50%", exitFailed, `.*from 99 members to 1, .*`)
	wantPrinted(t, "replace|small|one", exitOK, `replaced\n`)
	want := map[string]uint64{"cook": 74, "cuisine": 1, "small": 1}
	if got := node.takeCounts(t); !maps.Equal(got, want) {
		t.Errorf("the counts are %v, want %v", got, want)
	}
}
