//go:build linux

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

// Program is the command under test, built once by TestMain.
var Program string

// RaceBuild says that the command was built with the race detector.
var RaceBuild = os.Getenv("HEADCOUNT_RACE") == "1"

// buildHeadcount builds the command under test. A full run compiles it with default.pgo, as a release does,
// unless GOFLAGS says otherwise. Quick runs and the race detector do without: the profile has every package compiled again.
func buildHeadcount() error {
	flags := []string{fmt.Sprint("-race=", RaceBuild)}
	if testing.Short() || RaceBuild {
		flags = append(flags, "-pgo=off")
	}
	return buildTo(Program, flags)
}

// buildingVariant is held while a variant is looked for and built.
var buildingVariant sync.Mutex

// buildVariant returns the command as built with other flags. Each name is built once in a run, also for
// the test processes in namespaces. A build takes all processors, so a parallel test asks for its
// variant before it joins the others.
func buildVariant(t testing.TB, name string, flags ...string) (path string) {
	t.Helper()
	buildingVariant.Lock()
	defer buildingVariant.Unlock()
	path = filepath.Join(filepath.Dir(Program), name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if err := buildTo(path, append(flags, "-pgo=off")); err != nil {
		t.Fatal(err)
	}
	return path
}

func buildTo(path string, flags []string) error {
	build := exec.Command("go", slices.Concat([]string{"build", "-o", path}, flags, []string{"."})...)
	build.Dir = ".."
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building headcount with %v: %w\n%s", flags, err, output)
	}
	return nil
}
