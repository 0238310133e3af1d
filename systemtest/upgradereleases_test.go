package systemtest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The releases, whose data, protocols and Go client every later version keeps.
const (
	firstRelease  = "700991f" // has every shard on every node, and no backups
	secondRelease = "9df4fd8"
	thirdRelease  = "caf7fc0"
)

// forEachRelease runs a test with the program of each release.
func forEachRelease(t *testing.T, test func(t *testing.T, release, program string)) {
	releases, programs := []string{firstRelease, secondRelease, thirdRelease}, map[string]string{}
	for _, release := range releases {
		programs[release] = releasedProgram(t, release)
	}
	parallelHeavy(t)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { test(t, release, programs[release]) })
	}
}

// releasedProgram returns the command of a release, built once. A test asks for it before it becomes parallel.
func releasedProgram(t testing.TB, release string) (path string) {
	t.Helper()
	path = filepath.Join(filepath.Dir(headcountPath), release)
	if _, err := os.Stat(path); err != nil {
		buildIn(t, sourceOf(t, release), path)
	}
	return path
}

// runReleased runs a command of a released program, which must succeed.
func runReleased(t testing.TB, program string, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	command.Env = environWithoutSettings()
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", filepath.Base(program), args, err, output)
	}
}

// sourceOf returns a directory with the source of a commit, from the
// repository's own history.
func sourceOf(t testing.TB, commit string) string {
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

func buildIn(t testing.TB, source, program string) {
	t.Helper()
	build := exec.Command("go", "build", "-pgo=off", "-o", program, ".")
	build.Dir = source
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building in %s: %v\n%s", source, err, output)
	}
}
