package systemtest

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// nodeDiskBytes leaves room for the logs and snapshots of all shards. The file takes what is written.
const nodeDiskBytes = 2 << 30

// disk is a file system of its own for one node, in a file.
type disk struct{ image, dir string }

// newDisk mounts an empty disk at dir.
func newDisk(t testing.TB, dir string) (*disk, error) {
	t.Helper()
	d := &disk{image: dir + ".ext4", dir: dir}
	file, err := os.Create(d.image)
	if err == nil {
		err = errors.Join(file.Truncate(nodeDiskBytes), file.Close(), os.Mkdir(dir, 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
	if said, err := exec.Command("mkfs.ext4", "-q", "-F", "-m", "0", d.image).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s", err, said)
	}
	if err := d.mount(); err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmounting %s: %v", dir, err)
		}
	})
	return d, nil
}

func (d *disk) mount() error {
	if said, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, said)
	}
	return nil
}

// losePower drops everything that was not synced, while the given processes' writes are under
// way. These must be stopped by the caller's end function, since their files are gone.
func (d *disk) losePower(end func()) error {
	dir, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	// The ioctl that tests of file systems use: nothing reaches the disk from here on, not even
	// the journal that is in memory.
	const shutdown, withoutLog = 0x8004587d, 2
	err = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutLog)
	end()
	return errors.Join(err, dir.Close(), unix.Unmount(d.dir, 0), d.mount())
}

// fill leaves no room, until the returned function is called.
func (d *disk) fill() (free func() error, err error) {
	ballast, err := os.Create(filepath.Join(d.dir, "ballast"))
	if err != nil {
		return nil, err
	}
	for size := int64(nodeDiskBytes); size >= 4096; {
		at, _ := ballast.Seek(0, 2)
		if err := unix.Fallocate(int(ballast.Fd()), 0, at, size); err != nil {
			size /= 2
		}
	}
	return func() error { // synced, or it would come back after a loss of power
		return errors.Join(os.Remove(ballast.Name()), unix.Syncfs(int(ballast.Fd())), ballast.Close())
	}, nil
}

// damage harms one file below dir as disks do, and says what it did. Most of a log is empty, so
// the place is within what was written.
func damage(dir string, rng *rand.Rand) (string, error) {
	var files []string
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if strings.HasPrefix(entry.Name(), "damaged-") { // set aside, and never read
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	if len(files) == 0 {
		return "", fmt.Errorf("%s has no file", dir)
	}
	path := files[rng.IntN(len(files))]
	name, _ := filepath.Rel(dir, path)
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	written := len(content)
	for written > 0 && content[written-1] == 0 {
		written--
	}
	if written == 0 {
		return name + " removed", os.Remove(path)
	}
	at := rng.IntN(written)
	var did string
	switch kind := rng.IntN(10); {
	case kind < 4:
		content[at] ^= 1 << rng.IntN(8)
		did = fmt.Sprintf("%s: a bit of byte %d of %d flipped", name, at, written)
	case kind < 6:
		at -= at % 4096
		clear(content[at:min(at+4096, len(content))])
		did = fmt.Sprintf("%s: the page at %d of %d zeroed", name, at, written)
	case kind < 8:
		content = content[:at]
		did = fmt.Sprintf("%s: cut at %d of %d", name, at, written)
	case kind < 9:
		content = nil
		did = name + " emptied"
	default:
		return name + " removed", os.Remove(path)
	}
	return did, os.WriteFile(path, content, 0)
}
