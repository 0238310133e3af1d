// Package s3 reads and writes objects in Amazon S3 and compatible stores, with the settings of AWS's own tools.
//
// A reader gets all of one version of an object, or an error. An object that is written appears whole or not at all.
// Memory does not depend on an object's size, a silent store is given up, and no error shows credentials or the endpoint.
// A request outlasts throttling, a short outage of the store, and the expiry of its credentials. AWS_MAX_ATTEMPTS replaces
// that patience with a number of attempts. Keys in the environment cannot be renewed, so a request fails once they expire.
//
// The region is us-east-1 unless the settings name one, or the store answers that the bucket is in another. Without any
// credentials, the SDK asks EC2's metadata service, unless AWS_EC2_METADATA_DISABLED is true. Objects get the bucket's default
// encryption. A proxy must pass on the host, the path, Range, Content-* and X-Amz-* unchanged, because they are signed.
package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	neturl "net/url"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
)

// silenceMax is how long a connection may pass no byte. Tests shorten it.
var silenceMax = 30 * time.Second

const regionHeader = "X-Amz-Bucket-Region"

// Bucket is a client for one S3 bucket. It is safe for concurrent use, and needs no closing: its idle connections end after
// silenceMax.
type Bucket struct {
	name     string
	client   *sdk.Client
	keys     keys
	endpoint []string // its spellings, to take out of errors
	answered bool     // the endpoint has proved to be a store
}

// Check validates an S3 URL and the AWS settings, without contacting the store or fetching credentials.
func Check(ctx context.Context, url string) error {
	_, _, err := configure(ctx, url)
	return err
}

// Connect returns the bucket and the key of a URL.
func Connect(ctx context.Context, url string) (b *Bucket, key string, err error) {
	if b, key, err = configure(ctx, url); err != nil {
		return nil, "", err
	}
	if err := b.greet(ctx); err != nil {
		return nil, "", err
	}
	return b, key, nil
}

// greet finds out whether there are credentials and a store, and the bucket's region.
func (b *Bucket) greet(ctx context.Context) error {
	if _, err := b.keys.Retrieve(ctx); err != nil {
		return fmt.Errorf("no credentials for S3 (%s): set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE", b.cause(err))
	}
	// Unlike AWS's command, the SDK does not follow a bucket to its region. Even a refusal names that.
	_, err := b.client.HeadBucket(ctx, &sdk.HeadBucketInput{Bucket: &b.name})
	reply := replyOf(err)
	switch {
	case err == nil:
	case reply.StatusCode == 0 || isThrottled(err):
		return fmt.Errorf("%s: %w", b.URL(""), b.explain(err))
	default:
		b.client = sdk.New(b.client.Options(), func(o *sdk.Options) {
			o.Region, o.HTTPClient = cmp.Or(reply.Header.Get(regionHeader), o.Region), b.client.Options().HTTPClient
		})
	}
	b.answered = reply.StatusCode < http.StatusInternalServerError
	return nil
}

func configure(ctx context.Context, url string) (b *Bucket, key string, err error) {
	b = new(Bucket)
	if b.name, key, err = parse(url); err != nil {
		return nil, "", err
	}
	settings, err := loadSettings(ctx)
	if err != nil {
		return nil, "", err
	}
	b.keys.source = settings.Credentials
	b.client = sdk.NewFromConfig(settings, func(o *sdk.Options) {
		o.Credentials, o.HTTPSignerV4 = &b.keys, signer{o.HTTPSignerV4}
		o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
			return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("Persist", b.persist), "Retry", middleware.Before)
		})
		o.UsePathStyle = o.BaseEndpoint != nil // few other stores have a host name for each bucket
		// The SDK's default checksums come in trailers, which R2, Ceph and others have refused or stored as data.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.HTTPClient = o.HTTPClient.(*awshttp.BuildableClient).WithTimeout(0).WithReadTimeout(0).WithTransportOptions(limitSilence)
	})
	if endpoint := b.client.Options().BaseEndpoint; endpoint != nil {
		at, err := neturl.Parse(*endpoint)
		if err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Host == "" || at.User != nil {
			return nil, "", errors.New("the endpoint of S3 is not like https://HOST:PORT: correct AWS_ENDPOINT_URL, or endpoint_url in the profile")
		}
		b.endpoint = []string{*endpoint, at.Host, at.Hostname()}
	}
	return b, key, nil
}

func limitSilence(t *http.Transport) {
	dial, limit := t.DialContext, silenceMax
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, limit}, nil
	}
}

// watchedConn moves both deadlines with every call, because the read of a reply is pending while a request is written.
// The SDK's read timeout does not, and would end an upload that is slow.
type watchedConn struct {
	net.Conn
	limit time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // if it is closed, the call says so
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit))
	return c.Conn.Write(p)
}
