package retention

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"headcount/internal/durable"
	"headcount/internal/s3"
)

const (
	tryTimeout   = 10 * time.Second
	cleanTimeout = 5 * time.Second // after that, or after an interrupt
)

// Try writes, lists and deletes in a place as a scheduled backup does, and leaves nothing there. Only a bucket with versioning
// keeps the small object headcount-check-…, as a deleted version.
func Try(ctx context.Context, to string) error {
	if err := Check(ctx, to); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	name := "headcount-check-" + rand.Text()
	if s3.IsURL(to) {
		return tryFolder(ctx, to, name)
	}
	done := make(chan error, 1)
	go func() { done <- tryDirectory(to, name) }() // a call on a dead mount cannot be interrupted
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s does not answer: %w", to, ctx.Err())
	}
}

const probeText = "Written by headcount serve --try. It can be deleted.\n"

func writeProbe(w io.Writer) error {
	_, err := io.WriteString(w, probeText)
	return err
}

// tryDirectory does not create a missing directory, which would belong to the caller. It tries whether it could.
func tryDirectory(to, name string) error {
	dir := filepath.Clean(to)
	for dir != filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		dir = filepath.Dir(dir)
	}
	probe := filepath.Join(dir, name)
	_, err := os.ReadDir(dir)
	if err == nil {
		if err = durable.ReplacePrivate(probe, writeProbe); err == nil {
			err = os.Remove(probe)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: make %s a directory that belongs to the node's user%s", err, to, ownerAdvice(dir))
	}
	return nil
}

// ownerAdvice warns against taking a directory from another user, who may be the node's user on another host.
func ownerAdvice(dir string) string {
	var info syscall.Stat_t
	if syscall.Stat(dir, &info) != nil || info.Uid == 0 || int(info.Uid) == os.Geteuid() {
		return ""
	}
	return fmt.Sprintf(". %s belongs to the user ID %d, and this user has %d: if hosts share it, give the node's user the same ID on all of them",
		dir, info.Uid, os.Geteuid())
}

func tryFolder(ctx context.Context, to, name string) error {
	f, err := Place{Path: to}.connect(ctx)
	if err != nil {
		return err
	}
	key := f.prefix + name
	if _, err := f.bucket.List(ctx, key); err != nil {
		return err
	}
	if err := f.bucket.Delete(ctx, key); err != nil { // first, so as not to write what cannot be deleted
		return err
	}
	err = f.bucket.ReplaceInParts(ctx, key, []byte(probeText))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer cancel()
	return errors.Join(err, f.bucket.Delete(ctx, key)) // a write that failed may have been applied
}
