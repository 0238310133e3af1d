package deploy_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryGuaranteeHasTestsThatExist(t *testing.T) {
	declared := map[string]bool{}
	declaration, mention := regexp.MustCompile(`(?m)^func (Test\w+)\(`), regexp.MustCompile("`(Test\\w+)`")
	err := fs.WalkDir(os.DirFS(".."), ".", func(name string, entry fs.DirEntry, err error) error {
		if (name == ".git" || name == "data") && entry.IsDir() { // in a worktree, .git is a file
			return fs.SkipDir
		}
		if strings.HasSuffix(name, "_test.go") {
			for _, match := range declaration.FindAllSubmatch(read(t, "../"+name), -1) {
				declared[string(match[1])] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var proven []string
	for _, row := range proofRow.FindAllStringSubmatch(string(read(t, "../docs/design/PROOFS.md")), -1) {
		promise, tests := row[1], mention.FindAllStringSubmatch(row[2], -1)
		proven = append(proven, promise)
		if len(tests) == 0 {
			t.Errorf("%q names no test", promise)
		}
		for _, test := range tests {
			if !declared[test[1]] {
				t.Errorf("%q names %s, which does not exist", promise, test[1])
			}
		}
	}
	if promised := promises(t); len(promised) == 0 || !slices.Equal(proven, promised) {
		t.Errorf("docs/design/PROOFS.md has rows for\n%q\nbut docs/GUARANTEES.md promises\n%q", proven, promised)
	}
}

// proofRow matches a row of docs/design/PROOFS.md, with the promise at 1 and its tests at 2.
var proofRow = regexp.MustCompile(`(?m)^\| \[(.+?)\]\S+ \|(.*)`)

// promises returns the headings of docs/GUARANTEES.md, except that of the table of faults.
func promises(t *testing.T) (titles []string) {
	for _, section := range strings.Split(string(read(t, "../docs/GUARANTEES.md")), "\n## ")[1:] {
		if title, _, _ := strings.Cut(section, "\n"); title != "When something fails" {
			titles = append(titles, title)
		}
	}
	return titles
}
