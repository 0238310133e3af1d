package disk

import (
	"os"
	"path/filepath"
	"testing"
)

// A file is nearly empty when it is removed.
func TestFilesAreCutBeforeTheyGo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(path, make([]byte, 3*truncateBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	deleting, left := NewDeleter(), int64(-1)
	deleting.Add(path, func() {
		if info, err := os.Stat(path); err == nil {
			left = info.Size()
		}
	})
	deleting.Wait()
	if left != truncateBytes {
		t.Errorf("it had %d bytes left, want %d", left, truncateBytes)
	}
}
