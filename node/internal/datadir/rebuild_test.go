package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

// Wherever the change from old data to rebuilt data is interrupted, the next start finishes it.
func TestInterruptedRebuild(t *testing.T) {
	names := []string{"groups", "identity-copy.json", "identity.json"}
	for renames := range 2 * len(names) {
		files := fstest.MapFS{}
		for i, name := range names {
			old, rebuilt := name, rebuiltDir+"/"+name
			if renames > 2*i {
				old = replacedDir + "/" + name
			}
			if renames > 2*i+1 {
				rebuilt = name
			}
			files[old], files[rebuilt] = &fstest.MapFile{Data: []byte("old")}, &fstest.MapFile{Data: []byte("new")}
		}
		dir := t.TempDir()
		if err := errors.Join(os.CopyFS(dir, files), finishRebuild(dir)); err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			now, _ := os.ReadFile(filepath.Join(dir, name))
			kept, _ := os.ReadFile(filepath.Join(dir, replacedDir, name))
			if string(now) != "new" || string(kept) != "old" {
				t.Errorf("after %d renames, %s is %q, and %q is kept", renames, name, now, kept)
			}
		}
	}
}
