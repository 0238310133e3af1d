package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

// A sourceTree has what scripts/version.sh reads.
type sourceTree struct {
	t   *testing.T
	dir string
}

func newSourceTree(t *testing.T) sourceTree {
	tree := sourceTree{t, t.TempDir()}
	tree.write("scripts/version.sh", read(t, "../scripts/version.sh"))
	return tree
}

func (s sourceTree) write(name string, text []byte) {
	s.t.Helper()
	s.shell("mkdir -p " + filepath.Dir(name))
	if err := os.WriteFile(filepath.Join(s.dir, name), text, 0o755); err != nil {
		s.t.Fatal(err)
	}
}

// number gives the tree the real cli.go, with another release number.
func (s sourceTree) number(number string) {
	s.t.Helper()
	constant := regexp.MustCompile(`(releaseNumber += ").*"`)
	s.write("cli/cli.go", constant.ReplaceAll(read(s.t, "../cli/cli.go"), []byte("${1}"+number+`"`)))
}

func (s sourceTree) commit() (hash string) {
	s.t.Helper()
	return s.shell("git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m next && git rev-parse HEAD")
}

func (s sourceTree) shell(script string) string {
	s.t.Helper()
	command := exec.Command("sh", "-c", script)
	command.Dir = s.dir
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CEILING_DIRECTORIES=" + filepath.Dir(s.dir)}
	said, err := command.Output()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", script, err, said)
	}
	return strings.TrimSpace(string(said))
}

// The forms are those of TestVersionIsANumberAndThenTheCommit in package cli.
func TestVersionScriptSaysWhatTheProgramSays(t *testing.T) {
	tree := newSourceTree(t)
	want := func(version string) {
		t.Helper()
		if got := tree.shell("sh scripts/version.sh"); got != version {
			t.Errorf("version %s, want %s", got, version)
		}
	}
	tree.number("0.7.0-dev")
	want("0.7.0-dev")
	commit := tree.commit()[:7]
	want("0.7.0-dev+" + commit)
	tree.write("new.go", nil)
	want("0.7.0-dev+" + commit + ".dirty")
	tree.number("0.7.0")
	tree.commit()
	want("0.7.0")
}

func TestEachPackageUpgradesTheOneBefore(t *testing.T) {
	if _, err := exec.LookPath("dpkg"); err != nil {
		testenv.Unavailable(t, err)
	}
	tree := newSourceTree(t)
	before := "0.0.0+812.gcaf7fc0" // the package of 0.3.0
	// Enough builds of one number that their hashes are not in order by chance, and their count gains a digit.
	for number := range strings.FieldsSeq(strings.Repeat("0.4.0-dev ", 11) + "0.4.0 0.4.1-dev 0.10.0-dev 0.10.0") {
		tree.number(number)
		tree.commit()
		version := tree.shell(`sh scripts/version.sh --package "$(sh scripts/version.sh)"`)
		if strings.Contains(version, "-") {
			t.Errorf("rpm allows no hyphen in %s", version)
		}
		if err := exec.Command("dpkg", "--compare-versions", before, "lt", version).Run(); err != nil {
			t.Errorf("%s does not upgrade %s: %v", version, before, err)
		}
		before = version
	}
}
