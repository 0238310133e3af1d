package disk

import (
	"io"
	"io/fs"
	"syscall"
	"testing"
)

// A replica is set aside for damage. That must not happen because the system is short of something.
func TestOnlyWrongOrMissingDataIsDamage(t *testing.T) {
	for cause, want := range map[error]bool{
		syscall.ENOENT: true, syscall.EIO: true, io.ErrUnexpectedEOF: true,
		syscall.EACCES: false, syscall.EMFILE: false, syscall.ENOMEM: false, syscall.ENOSPC: false, syscall.EROFS: false, fs.ErrClosed: false,
	} {
		if got := IsDamage(&fs.PathError{Op: "read", Path: "log.db", Err: cause}); got != want {
			t.Errorf("%v: damage is %v, want %v", cause, got, want)
		}
	}
	if IsDamage(nil) {
		t.Error("no error is taken for damage")
	}
}
