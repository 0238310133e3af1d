package parts

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"headcount/internal/s3"
	"headcount/tools/columnar"
)

// peeksAtOnce hides the store's latency while the formats of many objects are told.
const peeksAtOnce = 8

// addS3 adds an object, or the objects of a folder.
func (l *lister) addS3(ctx context.Context, url string) error {
	bucket, key, err := s3.Connect(ctx, url)
	if err != nil {
		return err
	}
	objects, isFolder, err := bucket.Resolve(ctx, key)
	if err == nil && isFolder {
		if len(objects) == 0 { // beside other paths, a misspelt one would go unnoticed
			return fmt.Errorf("%s has no objects: check the bucket and the prefix", shown(url))
		}
		l.Single = false
		objects, err = l.wantedObjects(bucket, s3.Folder(key), objects)
	}
	if err != nil {
		return err
	}
	zipped := make([]bool, len(objects))
	peeks, peeking := errgroup.WithContext(ctx)
	peeks.SetLimit(peeksAtOnce)
	for i := range objects {
		peeks.Go(func() error {
			head, err := bucket.Peek(peeking, &objects[i])
			if err != nil {
				return fmt.Errorf("%s: %w", shown(bucket.URL(objects[i].Key)), err)
			}
			zipped[i] = isZip(head[:min(len(head), len(columnar.Magic))])
			return nil
		})
	}
	err = peeks.Wait()
	for i := 0; err == nil && i < len(objects); i++ {
		err = l.addObject(ctx, bucket, objects[i], zipped[i])
	}
	return err
}

func (l *lister) addObject(ctx context.Context, bucket *s3.Bucket, o s3.Object, zipped bool) error {
	part := Part{Name: shown(bucket.URL(o.Key)), Size: o.Size, Partitions: partitionsOf(o.Key)}
	l.stamps = append(l.stamps, fmt.Sprintf("%s (%d bytes, ETag %s)", part.Name, o.Size, strings.Trim(o.ETag, `"`)))
	if zipped { // an archive is read twice and stays open, so it is copied to disk
		return l.addPipe(ctx, part, bucket.Reader(ctx, o))
	}
	part.Open = func() (io.ReadCloser, error) { return borrowed{bucket.Reader(ctx, o)}, nil }
	return l.addFile(ctx, part)
}

// wantedObjects returns the objects that would be read if the folder were on disk, in the same order.
func (l *lister) wantedObjects(bucket *s3.Bucket, folder string, all []s3.Object) (objects []s3.Object, err error) {
	slices.SortFunc(all, func(a, b s3.Object) int {
		return slices.Compare(strings.Split(a.Key, "/"), strings.Split(b.Key, "/"))
	})
	for _, o := range all {
		wanted, names := true, strings.Split(strings.TrimPrefix(o.Key, folder), "/")
		for i := 0; wanted && i < len(names); i++ {
			wanted, err = l.wants(names[i], shown(bucket.URL(folder+strings.Join(names[:i+1], "/"))))
		}
		if err != nil {
			return nil, err
		}
		if wanted && (o.Size > 0 || !s3.IsFolder(o.Key)) {
			objects = append(objects, o)
		}
	}
	return objects, nil
}
