package testenv

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// FilesWith lists the files below a directory that contain a text. Files may come and go meanwhile.
func FilesWith(t testing.TB, dir, text string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var data []byte
		if err == nil && e.Type().IsRegular() {
			data, err = os.ReadFile(path)
		}
		if bytes.Contains(data, []byte(text)) {
			paths = append(paths, path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// OpenFilesWith returns the files below a directory that a process has open and that have a text, including deleted
// ones. It finds none where there is no /proc.
func OpenFilesWith(pid int, dir, text string) (paths []string) {
	dir, _ = filepath.EvalSymlinks(dir)
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, descriptor := range descriptors {
		if path, _ := os.Readlink(descriptor); strings.HasPrefix(path, dir+"/") && hasText(descriptor, text) {
			paths = append(paths, path)
		}
	}
	return paths
}

// hasText does not read a descriptor whose number has gone to a pipe meanwhile.
func hasText(descriptor, text string) bool {
	file, err := os.OpenFile(descriptor, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	data, _ := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	return bytes.Contains(data, []byte(text))
}
