package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

// A program gets the Go client as docs/CLIENTS.md says, under a path of its own. Its go.mod gains two lines, and keeps its old Go.
func TestTheGoClientIsAModuleWithoutRequirements(t *testing.T) {
	t.Parallel()
	needPrograms(t, "make")
	const path, before = "example.com/shop/headcount", "module example.com/shop\n\ngo 1.23\n"
	dir := t.TempDir()
	program := strings.Replace(read(t, "internal/testenv/manual/testdata/driver/main.go"), `"headcount/client"`, `client "`+path+`"`, 1)
	writeFiles(t, dir, map[string]string{"go.mod": before, "main.go": program})
	for range 2 { // the second time is an update
		runIn(t, repository, "make", "client-module", "CLIENT_DIR="+filepath.Join(dir, "headcount"), "CLIENT_MODULE="+path)
	}
	runIn(t, dir, "go", "mod", "edit", "-require", path+"@v0.0.0", "-replace", path+"=./headcount")
	runIn(t, dir, "go", "mod", "tidy")
	runIn(t, dir, "go", "vet", ".")
	after, _ := os.ReadFile(filepath.Join(dir, "go.mod"))
	if want := before + "\nrequire " + path + " v0.0.0\n\nreplace " + path + " => ./headcount\n"; string(after) != want {
		t.Errorf("go.mod is:\n%s\nwant:\n%s", after, want)
	}

	err := exec.Command(filepath.Join(repository, "scripts/client-module.sh"), dir, path).Run()
	if _, gone := os.Stat(filepath.Join(dir, "main.go")); err == nil || gone != nil {
		t.Errorf("a directory that has another module is not left alone: %v, %v", err, gone)
	}
}

func TestTheExampleClientsInstall(t *testing.T) {
	testenv.Long(t, "needs pip and npm")
	t.Parallel()
	const python = "/usr/bin/python3" // Debian's, for which scripts/deps.sh installs what pip would download
	needPrograms(t, "node", "npm", python)
	if err := exec.Command(python, "-c", "import setuptools, wheel, pip").Run(); err != nil {
		testenv.Unavailable(t, err)
	}
	clone, dir := filepath.Join(t.TempDir(), "examples"), t.TempDir() // pip builds in the clone
	if err := os.CopyFS(clone, os.DirFS(filepath.Join(repository, "examples"))); err != nil {
		t.Fatal(err)
	}
	writeFiles(t, dir, map[string]string{"package.json": "{}"})
	runIn(t, dir, python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", ".", clone)
	runIn(t, dir, "npm", "install", "--offline", "--no-audit", "--install-links", clone)
	if err := os.RemoveAll(clone); err != nil {
		t.Fatal(err)
	}
	runIn(t, dir, python, "-c", "from headcount import Headcount, Writer")
	runIn(t, dir, "node", "--input-type=module", "-e", `import { Headcount, Writer } from "headcount-client"`)
}

func TestTheExampleClientsHaveTheReleaseNumber(t *testing.T) {
	number := regexp.MustCompile(`releaseNumber = (".*")`).FindStringSubmatch(read(t, "cli/cli.go"))[1]
	for _, file := range []string{"examples/pyproject.toml", "examples/package.json"} {
		if !strings.Contains(read(t, file), number) {
			t.Errorf("%s lacks the version %s", file, number)
		}
	}
}

func writeFiles(t *testing.T, dir string, texts map[string]string) {
	t.Helper()
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
