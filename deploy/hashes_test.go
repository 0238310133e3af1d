package deploy_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Hashes have no order that a reader can see. Only CHANGELOG.md maps the numbers of releases to commits.
func TestManualNamesNoCommit(t *testing.T) {
	tree := os.DirFS("..")
	for _, name := range slices.Sorted(maps.Keys(markdownPages(t, tree))) {
		if name != "README.md" && !strings.HasPrefix(name, "docs/") {
			continue
		}
		for i, line := range strings.Split(string(read(t, "../"+name)), "\n") { // with the code blocks
			for _, hash := range commitHashes(line) {
				t.Errorf("%s:%d: %s looks like a commit: name a release by its number", name, i+1, hash)
			}
		}
	}
}

func TestCommitHashesAreFound(t *testing.T) {
	for text, want := range map[string]string{
		"700991f or `9df4fd8`, caf7fc0..HEAD":              "700991f 9df4fd8 caf7fc0",
		"scripts/api/caf7fc0.txt, 0.0.0+812.gcaf7fc0":      "caf7fc0 caf7fc0",
		"/commit/1a2b3c4d5e6f7a8b9c0d1a2b3c4d5e6f7a8b9c0d": "1a2b3c4d5e6f7a8b9c0d1a2b3c4d5e6f7a8b9c0d",
		"1828000800 users, defaced, u104010a, ed25519":     "",
	} {
		if got := strings.Join(commitHashes(text), " "); got != want {
			t.Errorf("%q has the hashes %q, want %q", text, got, want)
		}
	}
}

var hexWord = regexp.MustCompile(`\bg?([0-9a-f]{7,40})\b`)

// commitHashes returns the hexadecimal words that have both a digit and a letter. The others are numbers or English.
func commitHashes(text string) (hashes []string) {
	for _, match := range hexWord.FindAllStringSubmatch(text, -1) {
		if word := match[1]; strings.ContainsAny(word, "0123456789") && strings.ContainsAny(word, "abcdef") && word != "ed25519" {
			hashes = append(hashes, word)
		}
	}
	return hashes
}
