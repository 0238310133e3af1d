package finding

import (
	"slices"
	"strings"
	"testing"
)

func TestAFindingHasTheTitlesOfItsMessage(t *testing.T) {
	many := Titles(strings.Split("abcdefghijk", ""))
	for _, c := range []struct {
		finding Finding
		named   []string
		more    bool
	}{
		{New(PostgresDiffers, "%d differ", 2), nil, false},
		{New(PostgresDiffers, "%s differ", Titles{"a", `b"`}), []string{"a", `b"`}, false},
		{New(PostgresDiffers, "%s differ", many), many[:10], true},
		{New(ShardDown, "down").Also("; %s waits for %s", Titles{"a"}, Titles{"b"}), []string{"a", "b"}, false},
	} {
		if f := c.finding; !slices.Equal(f.Segments, c.named) || f.MoreSegments != c.more {
			t.Errorf("%s: %q, more: %t", f.Message, f.Segments, f.MoreSegments)
		}
		if named := titlesIn(c.finding.Message); !slices.Equal(named, c.named) {
			t.Errorf("%s: without its list, the message names %q", c.finding.Message, named)
		}
	}
}

func TestAWarningHasNoTitles(t *testing.T) {
	if got := Texts([]Finding{New(ShardDown, "%s waits", Titles{"buyers"})}); strings.Contains(got[0], "buyers") {
		t.Error(got)
	}
}
