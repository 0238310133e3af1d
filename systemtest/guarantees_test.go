package systemtest

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var testName = regexp.MustCompile(`\bTest[A-Z]\w+`)

// testsIn returns the names of the tests in the files that some of git's pathspecs match.
func testsIn(t *testing.T, pathspecs ...string) []string {
	grep := exec.Command("git", append([]string{"grep", "--untracked", "-h", "^func Test", "--"}, pathspecs...)...)
	grep.Dir = ".."
	declarations, err := grep.Output()
	if err != nil {
		t.Fatal(err)
	}
	return testName.FindAllString(string(declarations), -1)
}

// The test reads quickTests, so the literal of that list cannot name it.
func init() { quickTests = append(quickTests, TestTheGateTestsEveryGuarantee) }

func TestTheGateTestsEveryGuarantee(t *testing.T) {
	page, err := os.ReadFile("../docs/GUARANTEES.md")
	if err != nil {
		t.Fatal(err)
	}
	all := testsIn(t, "*_test.go")
	inGate := slices.Concat(testsIn(t, "*_test.go", ":!systemtest", ":!bench"), quickTests.Names(), gateTests.Names())
	sections := strings.Split(string(page), "\n## ")[1:]
	if len(sections) == 0 {
		t.Fatal("the page has no sections")
	}
	for _, section := range sections {
		heading, _, _ := strings.Cut(section, "\n")
		named := testName.FindAllString(section, -1)
		if !slices.ContainsFunc(named, func(name string) bool { return slices.Contains(inGate, name) }) {
			t.Errorf("%s: .ci/run runs none of %q", heading, named)
		}
		for _, name := range named {
			if !slices.Contains(all, name) {
				t.Errorf("%s: there is no %s", heading, name)
			}
		}
	}
}
