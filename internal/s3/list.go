package s3

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// listedMax bounds the memory of a listing.
const listedMax = 1_000_000

// Object is one version of what is under a key.
type Object struct {
	Key  string
	Size int64
	ETag string // changes with the content

	head []byte // see [Bucket.Peek]
}

func (b *Bucket) find(ctx context.Context, key string) (Object, error) {
	got, err := b.client.HeadObject(ctx, &sdk.HeadObjectInput{Bucket: &b.name, Key: &key})
	if err != nil {
		return Object{}, err
	}
	if got.ContentLength == nil {
		return Object{}, errors.New("the store does not report the object's size")
	}
	return Object{Key: key, Size: *got.ContentLength, ETag: aws.ToString(got.ETag)}, nil
}

// Resolve returns the object that has a key, or else the objects in the folder of that name.
func (b *Bucket) Resolve(ctx context.Context, key string) (objects []Object, isFolder bool, err error) {
	if IsFolder(key) {
		objects, err = b.List(ctx, key)
		return objects, true, err
	}
	object, err := b.find(ctx, key)
	// Some programs mark a folder by an empty object. Who may read only within a folder is refused its own name.
	if replyOf(err).StatusCode/100 == 4 || err == nil && object.Size == 0 {
		if objects, failure := b.List(ctx, Folder(key)); len(objects) > 0 || failure != nil && err != nil {
			return objects, true, failure
		}
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", b.URL(key), b.explain(err))
	}
	return []Object{object}, false, nil
}

// List returns all objects whose keys have a prefix, in no certain order.
func (b *Bucket) List(ctx context.Context, prefix string) (objects []Object, err error) {
	// The SDK's paginator takes a page that is truncated and has no token for the last.
	for ask := (sdk.ListObjectsV2Input{Bucket: &b.name, Prefix: &prefix, EncodingType: types.EncodingTypeUrl}); len(objects) < listedMax; {
		page, err := b.client.ListObjectsV2(ctx, &ask)
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", b.URL(prefix), b.explain(err))
		}
		for _, o := range page.Contents {
			objects = append(objects, Object{Key: listedKey(o.Key, page.EncodingType), Size: max(aws.ToInt64(o.Size), 0), ETag: aws.ToString(o.ETag)})
		}
		if !aws.ToBool(page.IsTruncated) {
			return objects, nil
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(ask.ContinuationToken) {
			return nil, fmt.Errorf("listing %s: the store gives no next page: it must support ListObjectsV2", b.URL(prefix))
		}
		ask.ContinuationToken = page.NextContinuationToken
	}
	return nil, fmt.Errorf("%s has more than %d objects: name a folder within it", b.URL(prefix), listedMax)
}

// listedKey decodes a key, unless the store has ignored the request to encode it. XML cannot carry control characters.
func listedKey(key *string, encoding types.EncodingType) string {
	if plain, err := url.QueryUnescape(aws.ToString(key)); err == nil && encoding == types.EncodingTypeUrl {
		return plain
	}
	return aws.ToString(key)
}

// Delete removes an object. It is no error if there is none.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	if _, err := b.client.DeleteObject(ctx, &sdk.DeleteObjectInput{Bucket: &b.name, Key: &key}); err != nil {
		return fmt.Errorf("deleting %s: %w", b.URL(key), b.explain(err))
	}
	return nil
}
