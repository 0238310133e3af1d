package durable

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writing(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want || err != nil {
		t.Errorf("%s has %.20q (%d bytes), %v, want %.20q", path, got, len(got), err, want)
	}
}

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	if info.Mode() != want {
		t.Errorf("%s has mode %v, want %v", path, info.Mode(), want)
	}
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	if got, err := fs.Glob(os.DirFS(dir), "*"); !slices.Equal(got, want) || err != nil {
		t.Errorf("the directory has %q, %v, want %q", got, err, want)
	}
}

func TestTheOldFileStaysUntilTheNewOneIsComplete(t *testing.T) {
	dir := t.TempDir()
	path, piece := filepath.Join(dir, "file"), strings.Repeat("x", syncBytes*2/3)
	must(t, Replace(path, 0o600, writing("old")))
	must(t, Replace(path, 0o600, func(w io.Writer) error {
		for range 3 {
			must(t, writing(piece)(w))
			wantContent(t, path, "old")
		}
		return nil
	}))
	wantContent(t, path, strings.Repeat(piece, 3))
	wantNames(t, dir, "file")
}

func TestAFailedWriteChangesNothing(t *testing.T) {
	dir, failure := t.TempDir(), errors.New("the source is gone")
	must(t, Replace(filepath.Join(dir, "old"), 0o600, writing("old")))
	for _, name := range []string{"old", "new"} {
		err := Replace(filepath.Join(dir, name), 0o600, func(w io.Writer) error { return errors.Join(writing("half")(w), failure) })
		if !errors.Is(err, failure) {
			t.Errorf("%s: %v, want %v", name, err, failure)
		}
	}
	wantContent(t, filepath.Join(dir, "old"), "old")
	wantNames(t, dir, "old")
}

func TestOverlappingReplacementsDoNotMix(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, Replace(path, 0o600, func(w io.Writer) error {
		return errors.Join(writing("la")(w), Replace(path, 0o600, writing("the first to end")), writing("st")(w))
	}))
	wantContent(t, path, "last")
}

func TestPermissionsAreThoseOfTheOldFile(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	path := filepath.Join(t.TempDir(), "file")
	must(t, Replace(path, 0o666, writing("new")))
	wantMode(t, path, 0o640) // the umask holds for a new file
	for _, mode := range []fs.FileMode{0o600, 0o664} {
		must(t, os.Chmod(path, mode))
		must(t, Replace(path, 0o666, writing("again")))
		wantMode(t, path, mode)
	}
}

func TestAPrivateFileIsPrivateWhateverWasThere(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	opening := func(appends bool) func(string) error {
		return func(path string) error {
			file, err := OpenPrivate(path, appends)
			must(t, err)
			return errors.Join(writing("ann")(file), file.Close())
		}
	}
	for _, c := range []struct {
		write func(path string) error
		want  string
	}{
		{func(path string) error { return ReplacePrivate(path, writing("ann")) }, "ann"},
		{opening(false), "ann"},
		{opening(true), "annann"},
	} {
		path := filepath.Join(t.TempDir(), "file")
		for range 2 {
			must(t, c.write(path))
			wantMode(t, path, 0o600)
			must(t, os.Chmod(path, 0o666))
		}
		wantContent(t, path, c.want)
	}
}

func TestAPipeKeepsItsMode(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	must(t, errors.Join(syscall.Mkfifo(path, 0o600), os.Chmod(path, 0o644)))
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	writer, err := OpenPrivate(path, false)
	must(t, err)
	must(t, errors.Join(ReplacePrivate(path, writing("ann")), writer.Close(), reader.Close()))
	wantMode(t, path, fs.ModeNamedPipe|0o644)
}

func TestASymbolicLinkIsFollowed(t *testing.T) {
	target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
	must(t, errors.Join(os.WriteFile(target, []byte("old"), 0o600), os.Symlink(target, link)))
	must(t, Replace(link, 0o600, writing("new")))
	wantContent(t, target, "new")
	if to, err := os.Readlink(link); to != target {
		t.Errorf("the link leads to %q, %v", to, err)
	}
}

func TestAPipeIsWrittenTo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(path, 0o600))
	pipe, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	must(t, Replace(path, 0o600, writing("through")))
	if got, err := io.ReadAll(pipe); string(got) != "through" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
	must(t, pipe.Close())
	wantMode(t, path, fs.ModeNamedPipe|0o600)
}

func TestAFailedRenameKeepsTheNewFileAndNamesIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	err := Replace(path, 0o600, func(w io.Writer) error { return errors.Join(writing("new")(w), os.Mkdir(path, 0o700)) })
	failed, ok := errors.AsType[*os.LinkError](err)
	if !ok {
		t.Fatalf("%v, want a failed rename", err)
	}
	wantContent(t, failed.Old, "new")
}

func TestAMissingDirectoryIsAnError(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for what, err := range map[string]error{
		"Replace": Replace(filepath.Join(missing, "file"), 0o600, writing("new")),
		"Rename":  Rename(missing, missing+"2"),
		"SyncDir": SyncDir(missing),
	} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v, want %v", what, err, fs.ErrNotExist)
		}
	}
}

func TestAKillWouldLeaveNothing(t *testing.T) {
	dir := t.TempDir()
	file, err := os.OpenFile(dir, 0o20000000|syscall.O_DIRECTORY|os.O_WRONLY, 0o600) // O_TMPFILE
	if runtime.GOOS != "linux" || err != nil {
		t.Skip("no files without a name here:", err)
	}
	must(t, file.Close())
	must(t, Replace(filepath.Join(dir, "file"), 0o600, func(w io.Writer) error {
		defer wantNames(t, dir)
		return writing("half")(w)
	}))
	wantNames(t, dir, "file")
}

func TestAbandonedPartsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	kept := []string{"file.0000000b.part", "file.mine.part", "other.0000000a.part"}
	for _, name := range append(kept, "file.0000000a.part") {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	written, err := os.Open(filepath.Join(dir, kept[0]))
	must(t, err)
	defer written.Close()
	must(t, lock(written))
	must(t, Replace(filepath.Join(dir, "file"), 0o600, writing("new")))
	wantNames(t, dir, append([]string{"file"}, kept...)...)
}
