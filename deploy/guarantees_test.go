package deploy_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestEveryGuaranteeNamesTestsThatExist(t *testing.T) {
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
	sections := strings.Split(string(read(t, "../docs/GUARANTEES.md")), "\n## ")[1:]
	if len(sections) == 0 {
		t.Fatal("docs/GUARANTEES.md has no guarantee")
	}
	for _, section := range sections {
		title, _, _ := strings.Cut(section, "\n")
		tests := mention.FindAllStringSubmatch(section, -1)
		if len(tests) == 0 {
			t.Errorf("%q names no test", title)
		}
		for _, test := range tests {
			if !declared[test[1]] {
				t.Errorf("%q names %s, which does not exist", title, test[1])
			}
		}
	}
}

func TestTheIndexLeadsToEveryPage(t *testing.T) {
	pages := markdownPages(t, os.DirFS("../docs"))
	for name := range pages {
		if name != "README.md" && !strings.Contains(pages["README.md"], "]("+name) {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}
