// Package dial connects a command to the nodes at its URLs, with a token and certificates. See [Credentials.Dial].
package dial

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"headcount/client"
	"headcount/internal/secure"
	"headcount/tools/status"
)

// RetriesMax is how often a command repeats a request, so that it outlasts an election.
const RetriesMax = 5

// Credentials are what a command authenticates with, and the certificate authorities that it trusts. The zero value sends no
// credentials, and trusts the system's authorities.
type Credentials struct {
	Token string
	CA    string // path of the authorities
	Cert  string // path of a client's certificate; that of its key ends with .key instead
}

// FromEnvironment returns HEADCOUNT_TOKEN, HEADCOUNT_CA and HEADCOUNT_CERT.
func FromEnvironment() Credentials {
	return Credentials{strings.TrimSpace(os.Getenv("HEADCOUNT_TOKEN")), os.Getenv("HEADCOUNT_CA"), os.Getenv("HEADCOUNT_CERT")}
}

// TLS reads the certificate files, and returns the TLS configuration of a client.
func (as Credentials) TLS() (c *tls.Config, err error) {
	c = new(tls.Config)
	if as.CA != "" {
		if c.RootCAs, err = secure.LoadAuthorities(as.CA); err != nil {
			return nil, fmt.Errorf("--ca: %w", err)
		}
	}
	if as.Cert != "" {
		own, err := secure.Pair{Cert: as.Cert, Key: strings.TrimSuffix(as.Cert, filepath.Ext(as.Cert)) + ".key"}.Load()
		if err != nil {
			return nil, fmt.Errorf("--cert: %w", err)
		}
		c.Certificates = []tls.Certificate{*own}
	}
	return c, nil
}

// Dial returns a client of the nodes at the URLs, separated by commas.
func (as Credentials) Dial(urls string, options client.Options) (c *client.Client, err error) {
	options.Token = as.Token
	if options.TLS, err = as.TLS(); err != nil {
		return nil, err
	}
	var bases []string
	for base := range strings.SplitSeq(urls, ",") {
		bases = append(bases, strings.TrimSpace(base))
	}
	if c, err = client.New(options, bases...); err != nil {
		return nil, fmt.Errorf("--url: %w", err)
	}
	return c, nil
}

// Status writes what the first node that answers reports: findings, nodes, shards, the schedule of the
// ticks, and PostgreSQL.
func (as Credentials) Status(ctx context.Context, url string, out io.Writer) error {
	_, err := as.show(ctx, url, false, out)
	return err
}

// StatusJSON writes the reply to GET /cluster.
func (as Credentials) StatusJSON(ctx context.Context, url string, out io.Writer) error {
	_, err := as.show(ctx, url, true, out)
	return err
}

// Check writes what [Credentials.Status] or [Credentials.StatusJSON] does, and returns the findings of the same reply.
// It fails if the node cannot tell whether anything is wrong.
func (as Credentials) Check(ctx context.Context, url string, asJSON bool, out io.Writer) ([]client.Finding, error) {
	reply, err := as.show(ctx, url, asJSON, out)
	if err != nil {
		return nil, err
	}
	return status.Findings(reply)
}

func (as Credentials) show(ctx context.Context, url string, asJSON bool, out io.Writer) (client.ClusterStatus, error) {
	headcount, err := as.Dial(url, client.Options{})
	if err != nil {
		return client.ClusterStatus{}, err
	}
	defer headcount.Close()
	return status.Write(ctx, headcount, asJSON, out)
}
