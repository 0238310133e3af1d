package systemtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"headcount/systemtest/internal/harness"
)

// Each program adds two users to a segment with a generated client, and prints the count.
func TestGeneratedClientsPostAndCount(t *testing.T) {
	harness.ParallelHeavy(t)
	base := harness.StartCluster(t, harness.Settings{}).Nodes[0].Base
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	t.Run("oapi-codegen", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS("testdata/generated")); err != nil {
			t.Fatal(err)
		}
		runIn(t, dir, "go", "run", "github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0",
			"-generate", "types,client", "-package", "main", "-o", "api.go", filepath.Join(root, "api/openapi.json"))
		runIn(t, dir, "go", "mod", "init", "example.com/generated")
		runIn(t, dir, "go", "get", "github.com/oapi-codegen/runtime@v1.9.1")
		if printed := runIn(t, dir, "go", "run", "-mod=mod", ".", base); printed != "2\n" {
			t.Errorf("it prints %q", printed)
		}
	})
	t.Run("openapi-typescript", func(t *testing.T) {
		harness.Installed(t, "node")
		runIn(t, root, "scripts/lint-openapi.sh")
		if printed := runIn(t, root, "node", "scripts/openapi/node_modules/client.mjs", base); printed != "2\n" {
			t.Errorf("it prints %q", printed)
		}
	})
}

// runIn runs a program, which must succeed, and returns its standard output.
func runIn(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var complaints strings.Builder
	command := exec.CommandContext(t.Context(), program, args...)
	command.Dir, command.Stderr = dir, &complaints
	printed, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", command, err, printed, &complaints)
	}
	return string(printed)
}
