// Package retention keeps the latest scheduled backups of a cluster, in a directory or in a folder of S3. [Place.Add] writes a
// backup and removes the oldest.
package retention

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"headcount/internal/s3"
	"headcount/node/backup"
)

// lookTimeout bounds [Place.Last]. Giving up costs at most one backup too many.
const lookTimeout = 10 * time.Second

// Place is a [backup.Dir] whose path may be an S3 URL. Each call reads the AWS configuration files again, so keys can be
// rotated.
type Place backup.Dir

var anyURL = regexp.MustCompile(`^\w+://`)

// Check validates the path of a [Place], without accessing the directory or the store.
func Check(ctx context.Context, path string) error {
	if s3.IsURL(path) {
		return s3.Check(ctx, path)
	}
	if scheme := anyURL.FindString(path); scheme != "" {
		return fmt.Errorf("%s is taken for a local directory: for an object store, use an s3:// URL, and set AWS_ENDPOINT_URL to the store's address", scheme)
	}
	return nil
}

// Last returns the latest backup, or the zero value if it finds none. It ignores errors, which [Place.Add] reports.
func (p Place) Last(ctx context.Context) (last backup.File) {
	if !s3.IsURL(p.Path) {
		if files := backup.Dir(p).List(); len(files) > 0 {
			last = files[len(files)-1]
		}
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if f, err := p.connect(ctx); err == nil {
		if keys, _ := f.list(ctx); len(keys) > 0 {
			last, _ = f.file(keys[len(keys)-1])
		}
	}
	return last
}

// Add writes a backup, and then removes the oldest backups until keep are left. It returns the latest backup that it knows
// of, even with an error.
func (p Place) Add(ctx context.Context, at time.Time, keep int, write func(io.Writer) error) (last backup.File, err error) {
	if !s3.IsURL(p.Path) {
		err = errors.Join(Check(ctx, p.Path), backup.Dir(p).Add(at, keep, write)) // a misplaced backup is better than none
		return p.Last(ctx), err
	}
	f, err := p.connect(ctx)
	if err != nil {
		return last, err
	}
	key := f.prefix + f.names.Name(at)
	if err := f.bucket.Replace(ctx, key, write); err != nil {
		return last, err
	}
	last, _ = f.file(key)
	if err := f.prune(ctx, key, keep); err != nil {
		return last, fmt.Errorf("%s was written, but older backups could not be removed: %w", last.Path, err)
	}
	return last, nil
}

// folder is a place in S3.
type folder struct {
	bucket *s3.Bucket
	prefix string
	names  backup.Dir
}

func (p Place) connect(ctx context.Context) (folder, error) {
	bucket, key, err := s3.Connect(ctx, p.Path)
	return folder{bucket, s3.Folder(key), backup.Dir(p)}, err
}

func (f folder) file(key string) (_ backup.File, ours bool) {
	name, inside := strings.CutPrefix(key, f.prefix)
	at, ours := f.names.TimeOf(name)
	return backup.File{Path: f.bucket.URL(key), At: at.Unix()}, inside && ours
}

// list returns the keys of the backups, the oldest first.
func (f folder) list(ctx context.Context) (keys []string, err error) {
	objects, err := f.bucket.List(ctx, f.prefix+f.names.Prefix())
	for _, o := range objects {
		if _, ours := f.file(o.Key); ours {
			keys = append(keys, o.Key)
		}
	}
	slices.Sort(keys)
	return keys, err
}

// prune removes the oldest backups. It leaves those that are newer than the backup just written, so two nodes that write at once
// cannot remove each other's.
func (f folder) prune(ctx context.Context, written string, keep int) error {
	keys, err := f.list(ctx)
	older, _ := slices.BinarySearch(keys, written)
	for i := 0; err == nil && i < older+1-keep; i++ {
		err = f.bucket.Delete(ctx, keys[i])
	}
	return errors.Join(err, f.bucket.AbortUploads(ctx, func(key string) bool {
		_, ours := f.file(key)
		return ours && key <= written
	}))
}
