package systemtest

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var testName = regexp.MustCompile(`\bTest[A-Z]\w+`)

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)`)

// declaredTests returns the top-level directory of each test of the module, by the test's name.
func declaredTests(t *testing.T) map[string]string {
	module, tests := os.DirFS(".."), map[string]string{}
	err := fs.WalkDir(module, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return nil // a running cluster's data may be there, and come and go
		}
		source, err := fs.ReadFile(module, path)
		top, _, _ := strings.Cut(path, "/")
		for _, match := range testDeclaration.FindAllSubmatch(source, -1) {
			tests[string(match[1])] = top
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tests
}

// The test reads quickTests, so the literal of that list cannot name it.
func init() { quickTests = append(quickTests, TestTheGateTestsEveryGuarantee) }

// Package deploy checks that the page has a row for every guarantee, and that its tests exist.
func TestTheGateTestsEveryGuarantee(t *testing.T) {
	page, err := os.ReadFile("../docs/design/PROOFS.md")
	if err != nil {
		t.Fatal(err)
	}
	declared, listed := declaredTests(t), slices.Concat(quickTests.Names(), gateTests.Names())
	isInGate := func(name string) bool {
		return slices.Contains(listed, name) || !slices.Contains([]string{"", "systemtest", "bench"}, declared[name])
	}
	rows := strings.Split(string(page), "\n| [")[1:]
	if len(rows) == 0 {
		t.Fatal("the page has no rows")
	}
	for _, row := range rows {
		row, _, _ = strings.Cut(row, "\n")
		promise, tests, _ := strings.Cut(row, "]")
		if named := testName.FindAllString(tests, -1); !slices.ContainsFunc(named, isInGate) {
			t.Errorf("%s: .ci/run runs none of %q", promise, named)
		}
	}
}
