package systemtest

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
)

// The command in docs/OPERATIONS.md leads from a git URL to an installed program that names its commit. A clone has only
// what is committed, so changes in the work tree are not tested.
func TestInstallFromAGitURL(t *testing.T) {
	testenv.Long(t, "builds the program from a clone")
	const install = "git clone <url> headcount && cd headcount && go install ."
	if page, err := os.ReadFile("../docs/OPERATIONS.md"); err != nil || !strings.Contains(string(page), install) {
		t.Errorf("docs/OPERATIONS.md lacks %q: %v", install, err)
	}
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shell := func(script string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), "sh", "-c", script)
		command.Dir = dir
		command.Env = append(harness.EnvironWithoutSettings(),
			"URL="+(&url.URL{Scheme: "file", Path: repository}).String(),
			"GOBIN="+filepath.Join(dir, "bin"),
			"GOFLAGS="+os.Getenv("GOFLAGS")+" -buildvcs=auto") // Go's default, which some build machines turn off
		output, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, output)
		}
		return strings.TrimSpace(string(output))
	}
	shell(strings.Replace(install, "<url>", `"$URL"`, 1))

	if got, want := shell("bin/headcount version"), "headcount "+shell("headcount/scripts/version.sh"); got != want {
		t.Errorf("the installed program says %q, want %q", got, want)
	}
}
