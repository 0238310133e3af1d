//go:build linux

// Package disk causes the faults of disks: power loss, no room, and damaged files. A [Disk] is ext4 on a loop
// device, so it needs root; [Damage] works in any directory.
package disk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// nodeDiskBytes leaves room for the logs and snapshots of all shards. The file takes what is written.
const nodeDiskBytes = 2 << 30

// Disk is a file system of its own for one node, in a file.
type Disk struct{ image, Dir string }

// New mounts an empty disk at dir.
func New(t testing.TB, dir string) (*Disk, error) {
	t.Helper()
	d := &Disk{image: dir + ".ext4", Dir: dir}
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

func (d *Disk) mount() error {
	if said, err := exec.Command("mount", "-o", "loop", d.image, d.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, said)
	}
	return nil
}

// LosePower drops everything that was not synced, while the given processes' writes are under
// way. These must be stopped by the caller's end function, since their files are gone.
func (d *Disk) LosePower(end func()) error {
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	// The ioctl that tests of file systems use: nothing reaches the disk from here on, not even
	// the journal that is in memory.
	const shutdown, withoutLog = 0x8004587d, 2
	err = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutLog)
	end()
	return errors.Join(err, dir.Close(), unix.Unmount(d.Dir, 0), d.mount())
}

// Leave has another file take all of the disk but so many bytes, until the returned function is called.
func (d *Disk) Leave(bytes int64) (free func() error, err error) {
	ballast, err := os.CreateTemp(d.Dir, "other")
	if err != nil {
		return nil, err
	}
	var fs unix.Statfs_t
	if err = unix.Statfs(d.Dir, &fs); err == nil {
		err = unix.Fallocate(int(ballast.Fd()), 0, 0, int64(fs.Bavail)*fs.Bsize-bytes)
	}
	return func() error { return os.Remove(ballast.Name()) }, errors.Join(err, ballast.Close())
}

// Fill leaves no room, until the returned function is called.
func (d *Disk) Fill() (free func() error, err error) {
	ballast, err := os.Create(filepath.Join(d.Dir, "ballast"))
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
