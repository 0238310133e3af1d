// Package dial connects a command to the nodes at its URLs, with a token and certificates. See [Credentials.Dial].
package dial

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"headcount/client"
	"headcount/internal/secure"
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
