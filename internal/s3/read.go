package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
)

// An object is read in blocks, each by a request of its own, so no connection waits for a caller that pauses.
const (
	blockBytes = 4 << 20
	blocksMax  = 8        // in memory: the columns of a Parquet file are read side by side
	tailBytes  = 64 << 10 // the last block is short, because a Parquet file is checked by its footer alone
	headBytes  = 256
	breaksMax  = 5 // of the connection in a row, without a byte between them
)

var errChanged = errors.New("the object was replaced or deleted while it was read: run the command again once nothing writes to it")

// Open returns the content of the object at a URL.
func Open(ctx context.Context, url string) (*io.SectionReader, error) {
	b, key, err := Connect(ctx, url)
	if err != nil {
		return nil, err
	}
	objects, isFolder, err := b.Resolve(ctx, key)
	switch {
	case err != nil:
		return nil, err
	case len(objects) == 0:
		return nil, fmt.Errorf("%s is an empty folder: name an object", url)
	case isFolder:
		return nil, fmt.Errorf("%s is a folder: name an object in it, such as %q", url, b.URL(objects[len(objects)-1].Key))
	}
	return b.Reader(ctx, objects[0]), nil
}

// Peek returns the first bytes of an object. It keeps them in o, so that a reader needs no request for them.
func (b *Bucket) Peek(ctx context.Context, o *Object) ([]byte, error) {
	head := make([]byte, min(o.Size, headBytes))
	if err := b.fetch(ctx, *o, head, 0); err != nil {
		return nil, err
	}
	o.head = head
	return head, nil
}

// Reader returns the content of an object. Its errors do not name the object.
func (b *Bucket) Reader(ctx context.Context, o Object) *io.SectionReader {
	return io.NewSectionReader(&blocks{object: o, fetch: func(p []byte, at int64) error { return b.fetch(ctx, o, p, at) }}, 0, o.Size)
}

type blocks struct {
	object Object
	fetch  func(p []byte, at int64) error

	mu     sync.Mutex
	recent []block // the least recently used first
}

type block struct {
	begin int64
	data  []byte
}

// ReadAt implements [io.ReaderAt]. It relies on the enclosing [io.SectionReader] to keep reads within the object.
func (b *blocks) ReadAt(p []byte, at int64) (n int, err error) {
	if head := b.object.head; at+int64(len(p)) <= int64(len(head)) {
		return copy(p, head[at:]), nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for n < len(p) && err == nil {
		var data []byte
		data, err = b.from(at + int64(n))
		n += copy(p[n:], data)
	}
	return n, err
}

// from returns the bytes from an offset to the end of its block.
func (b *blocks) from(at int64) ([]byte, error) {
	begin, end := max(b.object.Size-tailBytes, 0), b.object.Size
	if tail := begin; at < tail {
		begin = at - at%blockBytes
		end = min(begin+blockBytes, tail)
	}
	var found block
	if i := slices.IndexFunc(b.recent, func(k block) bool { return k.begin == begin }); i >= 0 {
		found = b.recent[i]
		b.recent = slices.Delete(b.recent, i, i+1)
	} else {
		found = block{begin, make([]byte, end-begin)}
		if err := b.fetch(found.data, begin); err != nil {
			return nil, err
		}
	}
	if b.recent = append(b.recent, found); len(b.recent) > blocksMax {
		b.recent = slices.Delete(b.recent, 0, 1)
	}
	return found.data[at-begin:], nil
}

// fetch fills p. The SDK repeats a request that fails, but not one whose reply breaks off.
func (b *Bucket) fetch(ctx context.Context, o Object, p []byte, at int64) error {
	for breaks := 0; len(p) > 0; {
		body, err := b.get(ctx, o, at, int64(len(p)))
		if err != nil {
			return err
		}
		n, err := io.ReadFull(body, p)
		_ = body.Close() // it was only read
		if p, at, breaks = p[n:], at+int64(n), breaks+1; n > 0 {
			breaks = 0
		} else if breaks > breaksMax {
			return fmt.Errorf("the download keeps breaking off, at byte %d of %d: %w", at, o.Size, b.explain(err))
		}
	}
	return nil
}

// get requests a range of an object. It compares the reply's ETag itself, since not every store heeds If-Match.
func (b *Bucket) get(ctx context.Context, o Object, at, length int64) (io.ReadCloser, error) {
	span := fmt.Sprintf("%d-%d", at, at+length-1)
	got, err := b.client.GetObject(ctx, &sdk.GetObjectInput{Bucket: &b.name, Key: &o.Key, Range: new("bytes=" + span)})
	switch status := replyOf(err).StatusCode; {
	case status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable:
		return nil, errChanged
	case err != nil:
		return nil, b.explain(err)
	case bareTag(aws.ToString(got.ETag)) != bareTag(o.ETag):
		err = errChanged
	case got.ContentEncoding != nil && aws.ToInt64(got.ContentLength) != length && aws.ToInt64(got.ContentLength) != o.Size:
		err = errors.New("the object was compressed or inflated on its way: the store, and any proxy before it, must send it as it is stored")
	case aws.ToString(got.ContentRange) == fmt.Sprintf("bytes %s/%d", span, o.Size), at == 0 && aws.ToInt64(got.ContentLength) == o.Size:
		return got.Body, nil
	default:
		err = errors.New("the store sent a different range of bytes than was requested: the store, and any proxy before it, must support range requests")
	}
	_ = got.Body.Close()
	return nil, err
}

// bareTag drops the quotes of an ETag, and the mark by which a proxy has made it weak.
func bareTag(etag string) string { return strings.Trim(strings.TrimPrefix(etag, "W/"), `"`) }
