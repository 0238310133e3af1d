package deploy_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// Messages, comments, alerts and settings cite the manual by a page's path, with or without an anchor.
func TestCitationsResolve(t *testing.T) {
	for _, citation := range brokenCitations(t, os.DirFS("..")) {
		t.Error(citation)
	}
}

func TestBrokenCitationsAreFound(t *testing.T) {
	const a, b = "docs/" + "A.md", "docs/design/" + "B.md" // in pieces, because this file is checked too
	got := brokenCitations(t, fstest.MapFS{
		a:            {Data: []byte("# Top\n## A gap\n")},
		"message.go": {Data: []byte("see " + a + ", " + a + "#a-gap.\nOr " + a + "#gap, " + b + `, "A gap" in ` + a)},
		"alerts.yml": {Data: []byte("runbook: " + a + "#{{ $labels.code }}")},
	})
	want := []string{
		"message.go: " + a + "#gap does not exist",
		"message.go: " + b + " does not exist",
		`message.go: cite the section of ` + a + ` by its anchor, which can be checked`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestTheIndexesLeadToEveryPage(t *testing.T) {
	pages := markdownPages(t, os.DirFS(".."))
	indexes := map[string]string{"docs": "README.md", "docs/design": "CONTRIBUTING.md"}
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		if index, ok := indexes[path.Dir(name)]; ok && !strings.Contains(pages[index], "]("+name+")") {
			t.Errorf("%s has no link to %s", index, name)
		}
	}
}

var (
	sourceFile = regexp.MustCompile(`\.(go|ya?ml|json|sh|py|m?js|html|cfg|conf|sql|service)$|^Makefile$|^\.ci/run$`)
	citation   = regexp.MustCompile(`(" (?:in|of) )?\b(docs/[\w/]+\.md)(?:#([\w-]+))?`)
)

// brokenCitations lists the pages and anchors that a tree's other files name, but that are not in that tree.
func brokenCitations(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	pages := markdownPages(t, tree)
	files := textsOf(t, tree, sourceFile.MatchString)
	delete(files, "deploy/links_test.go") // which has made-up pages
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, match := range citation.FindAllStringSubmatch(files[name], -1) {
			isByTitle, target, anchor := match[1] != "", match[2], match[3]
			page, exists := pages[target]
			switch {
			case isByTitle:
				broken = append(broken, fmt.Sprintf("%s: cite the section of %s by its anchor, which can be checked", name, target))
			case !exists, anchor != "" && !slices.Contains(anchors(page), anchor):
				broken = append(broken, fmt.Sprintf("%s: %s does not exist", name, match[0]))
			}
		}
	}
	return broken
}
