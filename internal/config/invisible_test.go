package config_test

import (
	"testing"

	"headcount/internal/config"
)

func TestAnInvisibleCharacterIsNamed(t *testing.T) {
	for _, c := range [][2]string{
		{"cluster:\n  # The name.\n  name:\u00a0 headcount\n\n  shards: 1\n", "3: column 8 has a no-break space (U+00A0): replace it with a plain space"},
		{"log:\n\u2003\u2003level: info\n", "2: column 1 has a special space (U+2003): replace it with a plain space, and look for 1 more of its kind from here on"},
		{"\ufeff# a\u00a0b\nlog:\n  level: info\u200b\n", "3: column 14 has a zero-width space (U+200B): delete it"},
		{"log:\n  \u202alevel: info\n", "2: column 3 has an invisible character (U+202A): delete it"},
		{"log:\n  le\ufeffvel: info\n", "2: column 5 has a byte order mark (U+FEFF): delete it"},
		{"\n# é\u2028b\n", "2: column 4 has an invisible character (U+2028): delete it"},
		{"\n# it\u0092s\n", "2: column 5 has an invisible character (U+0092): delete it"},
		{"log: # a\u00a0b\n  colour: red\n", "2: log.colour: unknown key: remove it, or write one of these: level, format"},
	} {
		wantProblems(t, c[0]+oneNode, "cluster.yml:"+c[1])
	}
	if _, err := config.Parse("cluster.yml", []byte("\ufeff# a\u00a0b\n"+oneNode+"    data: my\u00a0disk\n")); err != nil {
		t.Errorf("where they do no harm: %v", err)
	}
}
