package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// A frozen node accepts connections, because its kernel does, and then says nothing. No timeout tells it from a node that
// works on a long request. A probe does: a node counts as frozen if it leaves one unanswered while another node answers.
// The comparison keeps a slow network, or a client that is itself starved, from giving up on everybody.

// patienceMax is how long a node may be silent before it is probed, and how long it then has for the probe.
const patienceMax = time.Second

var errFrozen = errors.New("the node does not answer, while another node does")

// wasGivenUp reports whether the client or a proxy stopped waiting for an attempt, or the attempt's kept-alive connection was
// stale.
func wasGivenUp(err error) bool {
	problem := problemIn(err)
	return isStale(err) || errors.Is(err, errFrozen) || errors.Is(err, context.DeadlineExceeded) ||
		problem != nil && problem.foreign && problem.Status == http.StatusGatewayTimeout
}

// probesOf returns the HTTP client for probes. They must not wait for the connection of the request that they are about.
func probesOf(requests http.Client, transport *http.Transport) http.Client {
	if transport.MaxConnsPerHost > 0 {
		transport = transport.Clone()
		transport.MaxConnsPerHost, transport.DisableKeepAlives = 0, true
		requests.Transport = transport
	}
	return requests
}

// patience returns how long a node may be silent. It leaves at least half of the context's time for the next node.
func (c *Client) patience(ctx context.Context) time.Duration {
	patience := min(patienceMax, c.options.AttemptTimeout/4)
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/4)
	}
	return patience
}

// hear notes that a URL has answered.
func (c *Client) hear(at int) { c.heard[at].Store(int64(time.Since(c.epoch))) }

func (c *Client) silence(at int) time.Duration {
	return time.Since(c.epoch) - time.Duration(c.heard[at].Load())
}

// passesOver reports whether a write should not be sent to a URL. A frozen node would apply it whenever it resumes.
func (c *Client) passesOver(ctx context.Context, at int, r request) bool {
	if len(c.urls) == 1 || r.isRead() || r.isRepeatable() && c.silence(at) < patienceMax {
		return false
	}
	return c.isFrozen(ctx, at, c.patience(ctx))
}

// watch calls giveUp if the node freezes before stop is called. A request that nothing would repeat is left to wait: the
// node may still resume.
func (c *Client) watch(ctx context.Context, at int, r request, giveUp context.CancelCauseFunc) (stop func()) {
	if len(c.urls) == 1 || c.options.RetriesMax == 0 && !r.isRepeatable() && !r.isBatch() {
		return func() {}
	}
	patience := c.patience(ctx)
	return after(ctx, patience, func(ctx context.Context) {
		for ctx.Err() == nil {
			if c.silence(at) >= patience && c.isFrozen(ctx, at, patience) {
				giveUp(errFrozen)
			}
			select {
			case <-ctx.Done():
			case <-time.After(patience):
			}
		}
	})
}

// isFrozen probes a URL, and the others too if that takes longer than patience.
func (c *Client) isFrozen(ctx context.Context, at int, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, c.options.AttemptTimeout)
	defer cancel()
	frozen := false
	stop := after(ctx, patience, func(ctx context.Context) {
		for i := 1; i < len(c.urls) && !frozen; i++ {
			other, done := context.WithTimeout(ctx, patience)
			frozen = c.probe(other, (at+i)%len(c.urls))
			done()
		}
		if frozen {
			cancel()
		}
	})
	answered := c.probe(ctx, at)
	stop()
	return frozen && !answered
}

// probe reports whether a node answers at a URL. A proxy that keeps the path from clients counts as an answering node.
func (c *Client) probe(ctx context.Context, at int) bool {
	message, err := http.NewRequestWithContext(ctx, http.MethodHead, c.urls[at]+"/healthz", nil)
	if err != nil {
		return false
	}
	reply, err := c.probes.Do(message)
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	c.hear(at)
	return reply.StatusCode < http.StatusInternalServerError
}

// after calls f in a goroutine after a delay, unless stop is called first. stop ends f's context and waits for f.
func after(ctx context.Context, delay time.Duration, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(done)
		f(ctx)
	})
	return func() {
		if cancel(); !timer.Stop() {
			<-done
		}
	}
}
