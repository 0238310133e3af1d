//go:build linux

package disk

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// Damage harms one file below dir as disks do, and says what it did. Most of a log is empty, so
// the place is within what was written.
func Damage(dir string, rng *rand.Rand) (string, error) {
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
