//go:build linux

package harness

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// CopySparse copies a file or a directory into a directory. Runs of zeros become holes, because Raft's logs are preallocated.
func CopySparse(t testing.TB, from, into string) {
	t.Helper()
	pipeThrough(t, nil, "cp", "--archive", "--sparse=always", from, into)
}

// Pack writes what a directory has as a .tar.zst file, without the names of its owners.
func Pack(t testing.TB, dir, archive string) {
	t.Helper()
	files := pipeThrough(t, nil, "tar", "--create", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--directory", dir, ".")
	// The window spans all replicas, which are nearly equal.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(64<<20))
	if err != nil {
		t.Fatal(err)
	}
	WriteText(t, string(encoder.EncodeAll(files, nil)), archive)
}

// Unpack extracts one directory of what [Pack] has written into dir.
func Unpack(t testing.TB, archive, dir, name string) {
	t.Helper()
	packed, err := os.ReadFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	files, err := zstd.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	pipeThrough(t, files, "tar", "--extract", "--no-same-owner", "--directory", dir, "./"+name)
}

func pipeThrough(t testing.TB, input io.Reader, program string, args ...string) []byte {
	t.Helper()
	var complaints bytes.Buffer
	command := exec.CommandContext(t.Context(), program, args...)
	command.Stdin, command.Stderr = input, &complaints
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, &complaints)
	}
	return output
}
