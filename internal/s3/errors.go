package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// explain says what to do about an error of the SDK. It does not wrap it: that has the endpoint, and may have io.EOF,
// which a reader would take for the end of the object.
func (b *Bucket) explain(err error) error {
	advice := "check the network, the store and AWS_ENDPOINT_URL, and try again"
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch status := replyOf(err).StatusCode; {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	case untrusted:
		advice = "name the store's certificate authority in AWS_CA_BUNDLE"
	case isThrottled(err):
		advice = "the store is busy or limits the rate of requests: try again later"
	case isExpired(err):
		advice = "renew the credentials"
	case isCode(err, "InvalidObjectState"):
		advice = "the object is archived: restore it, as with aws s3api restore-object, and try again once that is done"
	case isCode(err, "SignatureDoesNotMatch"):
		advice = "check the credentials, and that no proxy changes the host, the path or the range of a request"
	case status == http.StatusNotFound:
		advice = "check the bucket and the key"
	case status >= 300 && status < 500:
		advice = "check the credentials, their permissions and AWS_REGION"
	}
	return fmt.Errorf("%s: %s", b.cause(err), advice)
}

// cause returns the words of the innermost error, without secrets.
func (b *Bucket) cause(err error) string {
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		return "credential_process failed, or printed no valid credentials" // the SDK would quote what it printed
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "looking up the host: " + lookup.Err
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		err = errors.New(strings.TrimSuffix(fmt.Sprintf("%s (%s)", refusal.ErrorCode(), refusal.ErrorMessage()), " ()"))
	}
	if unsent, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		err = unsent // the SDK may have joined it with the end of its quota of retries
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	words := err.Error()
	for _, secret := range append(b.keys.secrets(), b.endpoint...) {
		if secret != "" {
			words = strings.ReplaceAll(words, secret, "***")
		}
	}
	return fmt.Sprintf("%.500s", words)
}

// replyOf returns the reply that an error is about. Its status is 0 if there was none.
func replyOf(err error) *http.Response {
	if failed, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && failed.Response != nil && failed.Response.Response != nil {
		return failed.Response.Response
	}
	return new(http.Response)
}

func isCode(err error, codes ...string) bool {
	refusal, ok := errors.AsType[smithy.APIError](err)
	return ok && slices.Contains(codes, refusal.ErrorCode())
}
