//go:build linux

package harness

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// ReadText returns the content of a file, whose path is given in parts.
func ReadText(t testing.TB, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// WriteText creates or replaces a file, whose path is given in parts.
func WriteText(t testing.TB, text string, path ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(path...), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// WriteInput writes a file that is gone after the test.
func WriteInput(t *testing.T, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// LastFile returns the last file that matches a pattern, "" if none does.
func LastFile(pattern ...string) string {
	found, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(found) == 0 {
		return ""
	}
	return slices.Max(found)
}
