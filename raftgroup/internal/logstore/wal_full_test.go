package logstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

func TestAnAppendSaysWhyTheNextSegmentIsMissing(t *testing.T) {
	dir := t.TempDir()
	w := openTestWAL(t, dir, dir, 8<<10)
	defer w.close()
	if err := os.Mkdir(filepath.Join(dir, segment.FileName(types.SegmentInfo{BaseIndex: 2, ID: 1})), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := w.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, 9<<10)}}); err != nil {
		t.Fatal(err)
	}
	if err := w.StoreLogs([]*raft.Log{{Index: 2}}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want the error of the file system", err)
	}
}
