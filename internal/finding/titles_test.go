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
		stored := Records{{Finding: Finding{Code: c.finding.Code, Message: c.finding.Message}}}
		if f := stored.Show(nil)[0]; !slices.Equal(f.Segments, c.named) || f.MoreSegments != c.more {
			t.Errorf("%s: stored without its titles, it shows %q, more: %t", f.Message, f.Segments, f.MoreSegments)
		}
	}
}

func TestAWarningHasNoTitles(t *testing.T) {
	if got := Texts([]Finding{New(ShardDown, "%s waits", Titles{"buyers"})}); strings.Contains(got[0], "buyers") {
		t.Error(got)
	}
}
