package client

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// Defaults of the options, and other bounds.
const (
	attemptTimeoutDefault = 15 * time.Second
	retryWaitMaxDefault   = 30 * time.Second

	dialTimeout        = 3 * time.Second // then the next URL is asked
	idleTimeout        = 30 * time.Second
	idleConnsPerURLMax = 256
	urlsMax            = 1024
)

// Options configures a [Client]. The zero value is valid, and never repeats a round (one pass over the URLs).
type Options struct {
	// RetriesMax is how many rounds may follow the first. 0: none.
	RetriesMax int

	// RetryWaitMax bounds each wait between two rounds. If a node asks for a longer wait in Retry-After, the call returns the
	// error instead. 0: 30 seconds.
	RetryWaitMax time.Duration

	// Waiting, if not nil, is called before each wait between two rounds, with the last error of
	// the round before it and how long the wait takes.
	Waiting func(err error, pause time.Duration)

	// Unanswered, if not nil, is called when the client or a proxy stops waiting for a write that was sent, or when its
	// kept-alive connection breaks. That write may take effect even after a repetition has succeeded: see [Client.Settle].
	Unanswered func()

	// Warned, if not nil, is called with the warning of a reply: that a title has no members, or is really the name of
	// a saved audience or an expression. An opt-out list that is misspelled excludes nobody.
	Warned func(warning string)

	// KeepOrder makes every write of memberships wait while an earlier attempt could still undo it, as [Client.WriteAll]
	// always does. See "Order" in the package comment.
	KeepOrder bool

	// ExactExpiries asks the nodes not to round the [Membership.Expiry] and [Membership.Lifetime] of writes to the
	// cluster's write.expiry_step. It is for copying memberships from elsewhere.
	ExactExpiries bool

	// AllRejections makes [BulkResult.Rejections] list every rejected record, and not only the first 100. A reply names
	// no more than that, so the records behind those are sent again, in smaller requests.
	AllRejections bool

	// AttemptTimeout bounds one attempt at one URL, reply included. 0: 15 seconds. A frozen node
	// among several is given up sooner: see the package comment.
	AttemptTimeout time.Duration

	// Token is sent with every request, if it is not empty.
	Token string

	// TLS configures the connections to https URLs, unless Transport is set. nil: the system's certificate authorities are
	// trusted.
	TLS *tls.Config

	// Transport carries the requests. nil: the client creates a transport that keeps up to 256 idle connections per URL. It is
	// a *http.Transport and not an interface because the client relies on its connection trace to tell a request that was
	// never sent from one whose outcome is unknown, and to keep the transport from sending a write twice. It may speak HTTP/2.
	Transport *http.Transport
}

// Client sends requests to the nodes of one cluster. It is safe for concurrent use. The package comment explains retries and
// errors.
type Client struct {
	options Options
	http    http.Client
	urls    []string      // without a trailing slash; at least one
	first   atomic.Uint32 // index into urls of the URL that is asked first

	late lateWrites

	probes http.Client
	epoch  time.Time      // so long ago that a URL which has never answered counts as silent
	heard  []atomic.Int64 // by URL: when it last answered, as a time.Duration since epoch
}

// New returns a client of the nodes at the given base URLs, such as "http://127.0.0.1:8000". It does not connect yet. It
// returns an error if an option is negative, a URL is malformed, or the number of URLs is not between 1 and 1,024.
func New(options Options, urls ...string) (*Client, error) {
	if len(urls) == 0 || len(urls) > urlsMax {
		return nil, fmt.Errorf("%d URLs given: give 1 to %d", len(urls), urlsMax)
	}
	if options.RetriesMax < 0 || options.RetryWaitMax < 0 || options.AttemptTimeout < 0 {
		return nil, fmt.Errorf("a number of retries or a duration in Options is negative: give 0 or more")
	}
	c := &Client{options: options.withDefaults(), late: lateWrites{bound: lateMaxDefault}}
	for _, u := range urls {
		base, err := baseURL(u)
		if err != nil {
			return nil, err
		}
		c.urls = append(c.urls, base)
	}
	c.http = http.Client{
		Transport: c.options.Transport,
		// The API does not redirect. A redirect means a wrong URL, so it is returned as an error.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	c.probes, c.epoch, c.heard = probesOf(c.http, c.options.Transport), time.Now().Add(-patienceMax), make([]atomic.Int64, len(urls))
	return c, nil
}

// Close closes the idle connections. The client can still be used.
func (c *Client) Close() { c.http.CloseIdleConnections() }

func (o Options) withDefaults() Options {
	if o.AttemptTimeout == 0 {
		o.AttemptTimeout = attemptTimeoutDefault
	}
	if o.RetryWaitMax == 0 {
		o.RetryWaitMax = retryWaitMaxDefault
	}
	if o.Transport == nil {
		o.Transport = &http.Transport{
			Proxy:               http.ProxyFromEnvironment,
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:     o.TLS,
			TLSHandshakeTimeout: dialTimeout,
			MaxIdleConns:        0, // no bound beside the one per URL
			MaxIdleConnsPerHost: idleConnsPerURLMax,
			IdleConnTimeout:     idleTimeout,
		}
	}
	return o
}

// redacted is a base URL without its password.
func redacted(base string) string {
	u, err := url.Parse(base)
	if err != nil {
		return "" // baseURL has parsed it
	}
	return u.Redacted()
}

// baseURL checks a base URL and strips its trailing slashes.
func baseURL(s string) (string, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "", fmt.Errorf("%q is not a base URL: write it like http://127.0.0.1:8000", s)
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("%q has a query or a fragment: a base URL has neither", s)
	}
	return strings.TrimRight(s, "/"), nil
}
