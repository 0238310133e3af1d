package s3

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
)

// expiryWindow is how long before their end credentials are renewed, so that none expire on the way to the store.
const expiryWindow = time.Minute

func loadSettings(ctx context.Context) (aws.Config, error) {
	settings, err := config.LoadDefaultConfig(ctx, config.WithDefaultRegion("us-east-1"), config.WithLogger(logging.Nop{}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = max(o.ExpiryWindow, expiryWindow) }),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(silenceMax))) // for the services that issue credentials
	if err != nil {
		return settings, fmt.Errorf("AWS's settings: %w", err)
	}
	return settings, nil
}

// keys is a source of credentials that can be replaced, and that knows what it has lately given out.
type keys struct {
	mu                sync.Mutex
	source            aws.CredentialsProvider
	current, previous aws.Credentials
}

// Retrieve implements [aws.CredentialsProvider].
func (k *keys) Retrieve(ctx context.Context) (aws.Credentials, error) {
	k.mu.Lock()
	source := k.source
	k.mu.Unlock()
	got, err := source.Retrieve(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil && got != k.current {
		k.current, k.previous = got, k.current
	}
	return got, err
}

// reload does more than empty the SDK's cache, which would not read a file again that another program keeps current.
func (k *keys) reload(ctx context.Context) error {
	settings, err := loadSettings(ctx)
	if err == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.source = settings.Credentials
	}
	return err
}

func (k *keys) secrets() (all []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range []aws.Credentials{k.current, k.previous} {
		all = append(all, c.SessionToken, c.SecretAccessKey, c.AccessKeyID)
	}
	return all
}

// signer leaves out of the signature the headers that proxies, and Google's front end, change or drop.
type signer struct{ sdk.HTTPSignerV4 }

// SignHTTP implements [sdk.HTTPSignerV4].
func (s signer) SignHTTP(ctx context.Context, c aws.Credentials, r *http.Request, hash, service, region string, at time.Time, options ...func(*v4.SignerOptions)) error {
	for _, name := range []string{"Accept-Encoding", "Amz-Sdk-Invocation-Id", "Amz-Sdk-Request"} {
		r.Header.Del(name)
	}
	err := s.HTTPSignerV4.SignHTTP(ctx, c, r, hash, service, region, at, options...)
	// An object must come as it is stored. Other replies may be compressed: without the header, net/http inflates them.
	if r.Method == http.MethodHead || r.Header.Get("Range") != "" {
		r.Header.Set("Accept-Encoding", "identity")
	}
	return err
}
