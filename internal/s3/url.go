package s3

import (
	"errors"
	"regexp"
	"strings"
)

const scheme = "s3://"

// IsURL reports whether a path is meant for S3.
func IsURL(path string) bool { return strings.EqualFold(path[:min(len(path), len(scheme))], scheme) }

// bucketName is wider than AWS's rule, as old buckets and other stores need it.
var bucketName = regexp.MustCompile(`^\w[\w.-]*$`)

// parse takes the key literally, as AWS's tools do. Its error does not repeat the URL, which may hold a secret.
func parse(url string) (bucket, key string, err error) {
	if IsURL(url) {
		bucket, key, _ = strings.Cut(url[len(scheme):], "/")
	}
	if !bucketName.MatchString(bucket) {
		return "", "", errors.New("the URL is not like s3://BUCKET/KEY: give credentials and an endpoint in AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL")
	}
	return bucket, key, nil
}

// URL returns the s3:// URL of a key in the bucket.
func (b *Bucket) URL(key string) string { return scheme + b.name + "/" + key }

// IsFolder reports whether a key is written as a folder.
func IsFolder(key string) bool { return key == "" || strings.HasSuffix(key, "/") }

// Folder returns the prefix of the keys in a folder, with its final slash, so that the folder a does not include ab/.
func Folder(key string) string {
	if IsFolder(key) {
		return key
	}
	return key + "/"
}
