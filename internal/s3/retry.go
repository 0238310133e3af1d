package s3

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/cenkalti/backoff/v5"

	"headcount/internal/wait"
)

const (
	patience    = 2 * time.Minute // with one request, from its first failure
	pauseFirst  = 200 * time.Millisecond
	pauseMax    = 8 * time.Second // before jitter
	renewalsMax = 2               // in a row: then the source of the credentials has no better ones
)

// persist goes around the SDK's own retries, which end within seconds.
func (b *Bucket) persist(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
	out, metadata, err := next.HandleFinalize(ctx, in)
	end := time.Now().Add(patience)
	pauses := backoff.ExponentialBackOff{InitialInterval: pauseFirst, Multiplier: 2, MaxInterval: pauseMax, RandomizationFactor: 0.25}
	renewals := 0
	for err != nil && time.Now().Before(end) {
		switch {
		case mayBeExpired(err) && renewals < renewalsMax && b.keys.reload(ctx) == nil:
			renewals++
		case b.mayPass(err):
			renewals = 0
		default:
			return out, metadata, err
		}
		wait.Pause(ctx, pauses.NextBackOff())
		if in.Request.(*smithyhttp.Request).RewindStream() != nil {
			break
		}
		last := err
		out, metadata, err = next.HandleFinalize(ctx, in)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return out, metadata, last // which says why the time ran out
		}
	}
	return out, metadata, err
}

// mayPass reports whether to wait for a failure to end. Until a store has answered, the endpoint is more likely wrong.
func (b *Bucket) mayPass(err error) bool {
	if b.client.Options().RetryMaxAttempts > 0 { // the user has set the number
		return false
	}
	if isExpired(err) { // the SDK counts it as retryable, but only new credentials help
		return false
	}
	return isThrottled(err) || b.answered && retry.IsErrorRetryables(retry.DefaultRetryables).IsErrorRetryable(err).Bool()
}

// isThrottled goes by the status too, since a reply to HEAD has no code. A page with 503 is from a proxy without a store.
func isThrottled(err error) bool {
	reply := replyOf(err)
	return reply.StatusCode == http.StatusTooManyRequests ||
		reply.StatusCode == http.StatusServiceUnavailable && !strings.HasPrefix(reply.Header.Get("Content-Type"), "text/html") ||
		retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err) == aws.TrueTernary
}

func isExpired(err error) bool { return isCode(err, "ExpiredToken", "TokenRefreshRequired") }

// mayBeExpired reports whether an error may be due to expired credentials. That includes a bare 400, which is all that a reply to
// HEAD says of them. A 400 for a wrong region names the right region.
func mayBeExpired(err error) bool {
	return isExpired(err) || isCode(err, "BadRequest") && replyOf(err).Header.Get(regionHeader) == ""
}
