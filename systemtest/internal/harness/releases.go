//go:build linux

package harness

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// olderBuilds has the paths of the programs that [BuildIn] has built.
var olderBuilds sync.Map

// ReleasedProgram returns the command of a release, built once. A test asks for it before it becomes parallel.
func ReleasedProgram(t testing.TB, release string) (path string) {
	t.Helper()
	path = filepath.Join(filepath.Dir(Program), release)
	olderBuilds.Store(path, true)
	if _, err := os.Stat(path); err != nil {
		BuildIn(t, SourceOf(t, release), path)
	}
	return path
}

// SourceOf returns a directory with the source of a commit, from the
// repository's own history.
func SourceOf(t testing.TB, commit string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("builds a released version")
	}
	dir := t.TempDir()
	archive := exec.Command("git", "archive", commit)
	archive.Dir = ".."
	source, err := archive.Output()
	if err != nil {
		t.Fatalf("commit %s is not in this repository's history (a shallow clone lacks it: git fetch --unshallow): %v", commit, err)
	}
	unpack := exec.Command("tar", "-x", "-C", dir)
	unpack.Stdin = bytes.NewReader(source)
	if output, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("unpacking commit %s: %v\n%s", commit, err, output)
	}
	return dir
}

// BuildIn builds the main package in a directory, to the path program.
func BuildIn(t testing.TB, source, program string) {
	t.Helper()
	olderBuilds.Store(program, true)
	build := exec.Command("go", "build", "-pgo=off", "-o", program, ".")
	build.Dir = source
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building in %s: %v\n%s", source, err, output)
	}
}
