package lockfile_test

import (
	"errors"
	"io/fs"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"headcount/internal/lockfile"
)

func TestALockHasOneHolderAtATime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 { // the second time, the file exists
		held, err := lockfile.Take(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lockfile.Take(path); !errors.Is(err, lockfile.ErrTaken) {
			t.Errorf("taking a lock that is held: %v, want %v", err, lockfile.ErrTaken)
		}
		if err := held.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAStartingProgramKeepsNoLock(t *testing.T) {
	var done atomic.Bool
	var starter sync.WaitGroup
	defer starter.Wait()
	starter.Go(func() {
		defer done.Store(true)
		for range 50 {
			if err := exec.Command("true").Run(); err != nil {
				t.Error(err)
			}
		}
	})
	path := filepath.Join(t.TempDir(), "lock")
	for !done.Load() {
		held, err := lockfile.Take(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := held.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAMissingDirectoryIsNoTakenLock(t *testing.T) {
	_, err := lockfile.Take(filepath.Join(t.TempDir(), "missing", "lock"))
	if !errors.Is(err, fs.ErrNotExist) || errors.Is(err, lockfile.ErrTaken) {
		t.Errorf("%v, want %v", err, fs.ErrNotExist)
	}
}

func TestAPlaceBelongsToOneFile(t *testing.T) {
	placeOf := func(path string) int64 {
		held, err := lockfile.Take(path)
		if err != nil {
			t.Fatal(err)
		}
		place := held.Place()
		if err := held.Close(); err != nil {
			t.Fatal(err)
		}
		return place
	}
	path := filepath.Join(t.TempDir(), "lock")
	if first, again, other := placeOf(path), placeOf(path), placeOf(path+"-copy"); first <= 0 || again != first || other == first {
		t.Errorf("a file has the places %d and %d, and another one %d", first, again, other)
	}
}
