package deploy_test

import (
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestLinksResolveInTheRepository(t *testing.T) {
	for _, link := range brokenLinks(t, os.DirFS("..")) {
		t.Error(link)
	}
}

// Archives and packages have no source files, so a link that works in the repository may be broken there.
func TestLinksResolveInThePackages(t *testing.T) {
	const script = "../scripts/manual.sh"
	read(t, script) // so that go test's cache notices a change of it
	shipped := t.TempDir()
	if said, err := exec.Command(script, shipped).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, said)
	}
	read(t, shipped+"/README.md")
	for _, link := range brokenLinks(t, os.DirFS(shipped)) {
		t.Errorf("%s in the packages: name a source file in backticks, without a link", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	page := func(lines ...string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(strings.Join(lines, "\n"))} }
	got := brokenLinks(t, fstest.MapFS{
		"README.md": page(
			"# Top",
			"[a](docs/A.md#child-parent) [b](docs/A.md#what-is-max_age) [c](docs/A.md#twice-1) [d](docs/A.md#alert) [e](#top)",
			"[text on",
			"two lines](docs/B.md) [folder](docs/) [site](https://example.com/none.md) `[code](none.md)`",
			`<img src="none.png"> [comment](docs/A.md#comment) [third](docs/A.md#twice-2)`,
			"[reference]: gone.md",
		),
		"docs/A.md": page(
			"## Child, parent", "### What is `max_age`?", "## Twice", "## Twice", `| <a id="alert"></a> |`,
			"  ```sh", "# comment", "[code](none.md)", "  ```",
			"[up](../README.md#top) [out](../../README.md) [here](#top)",
		),
	})
	want := []string{
		"README.md: docs/B.md does not exist",
		"README.md: none.png does not exist",
		"README.md: docs/A.md#comment does not exist",
		"README.md: docs/A.md#twice-2 does not exist",
		"README.md: gone.md does not exist",
		"docs/A.md: ../../README.md does not exist",
		"docs/A.md: #top does not exist",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

var (
	codeBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan   = regexp.MustCompile("`[^`]*`")
	linkTarget = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]]+\]: +|\b(?:src|href)=")([^\s)"]+)`)
	heading    = regexp.MustCompile(`(?m)^#+ +(.*\S)`)
	anchorTag  = regexp.MustCompile(`<a id="([^"]+)"`)
	notInSlug  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// brokenLinks lists the relative links in a tree's Markdown files whose file or anchor is not in that tree.
func brokenLinks(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	pages := markdownPages(t, tree)
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		for _, match := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(pages[name], ""), -1) {
			link, err := url.Parse(match[1])
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if link.IsAbs() {
				continue
			}
			target := name
			if link.Path != "" {
				target = path.Join(path.Dir(name), link.Path)
			}
			_, err = fs.Stat(tree, target)
			if err != nil || link.Fragment != "" && !slices.Contains(anchors(pages[target]), link.Fragment) {
				broken = append(broken, fmt.Sprintf("%s: %s does not exist", name, match[1]))
			}
		}
	}
	return broken
}

// markdownPages returns the text of each Markdown file by its path, without code blocks.
func markdownPages(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	pages := textsOf(t, tree, func(name string) bool { return path.Ext(name) == ".md" })
	for name, text := range pages {
		pages[name] = codeBlock.ReplaceAllString(text, "")
	}
	return pages
}

// textsOf returns the text of each chosen file by its path. It leaves out what is built or downloaded.
func textsOf(t *testing.T, tree fs.FS, isChosen func(name string) bool) map[string]string {
	t.Helper()
	generated := []string{".git", "data", "dist", "bench/results"}
	texts := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isGenerated := slices.Contains(generated, name) || entry.Name() == "node_modules" || strings.HasPrefix(entry.Name(), "bench-cluster-")
		if isGenerated && entry.IsDir() {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() || !isChosen(name) {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		texts[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// anchors returns the fragments that lead into a page: its explicit anchors, and its headings as GitHub names them.
func anchors(page string) (all []string) {
	for _, match := range anchorTag.FindAllStringSubmatch(page, -1) {
		all = append(all, match[1])
	}
	seen := map[string]int{}
	for _, match := range heading.FindAllStringSubmatch(page, -1) {
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
		if earlier := seen[slug]; earlier > 0 {
			all = append(all, fmt.Sprintf("%s-%d", slug, earlier))
		} else {
			all = append(all, slug)
		}
		seen[slug]++
	}
	return all
}
