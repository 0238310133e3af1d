package disk

import (
	"os"
	"sync"
	"time"
)

const (
	truncateBytes = 4 << 20
	truncatePause = 40 * time.Millisecond // 100 MB/s
)

// Deleter deletes large files in the background, one at a time and piece by piece. The file system
// may take 0.3 ms for each megabyte that it frees, and every sync waits meanwhile, including the log's.
type Deleter struct {
	pending sync.WaitGroup
	turn    sync.Mutex // held while a file is deleted
	closed  chan struct{}
}

// NewDeleter returns an idle Deleter.
func NewDeleter() *Deleter { return &Deleter{closed: make(chan struct{})} }

// Add truncates a file in the background, and then calls remove. Nobody may read the file any more.
func (d *Deleter) Add(path string, remove func()) {
	d.pending.Go(func() {
		d.turn.Lock()
		defer d.turn.Unlock()
		d.truncate(path)
		remove()
	})
}

// truncate shrinks a file to its first piece. It stops early at an error, or once Close is called.
func (d *Deleter) truncate(path string) {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return
	}
	for size := info.Size() - truncateBytes; size > 0 && file.Truncate(size) == nil; size -= truncateBytes {
		select {
		case <-time.After(truncatePause):
		case <-d.closed:
			return
		}
	}
}

// Wait returns when all files that were added are deleted.
func (d *Deleter) Wait() { d.pending.Wait() }

// Close deletes the remaining files without pauses, and waits for that.
func (d *Deleter) Close() {
	close(d.closed)
	d.Wait()
}
