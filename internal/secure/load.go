package secure

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const gossipKeyBytes = 32

// Load reads the certificate and its key.
func (p Pair) Load() (*tls.Certificate, error) {
	c, err := tls.LoadX509KeyPair(p.Cert, p.Key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", p.Cert, err)
	}
	return &c, nil
}

// LoadAuthorities reads the certificates of a file in PEM.
func LoadAuthorities(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM", path)
	}
	return pool, nil
}

// Identity is a node's certificate, with the certificate authorities that the node trusts.
type Identity struct {
	Certificate *tls.Certificate
	Authorities *x509.CertPool
	Expires     time.Time // the certificate, or an authority above it
}

// LoadIdentity reads a node's files, and checks them as the other nodes will.
func (d Dir) LoadIdentity(id string) (i Identity, err error) {
	if i.Authorities, err = LoadAuthorities(d.Authority().Cert); err != nil {
		return i, err
	}
	if i.Certificate, err = d.Node(id).Load(); err != nil {
		return i, err
	}
	chain, err := i.chain(id)
	if err != nil {
		return i, fmt.Errorf("%s: %w: headcount cert node %s makes a new one", d.Node(id).Cert, err, id)
	}
	i.Expires = endOf(chain)
	return i, nil
}

// Chain returns the node's certificate, and the certificates of the authorities above it. It fails once one of them has expired.
func (i Identity) Chain() ([]*x509.Certificate, error) { return i.chain("") }

func (i Identity) chain(id string) ([]*x509.Certificate, error) {
	shown, err := x509.ParseCertificates(bytes.Join(i.Certificate.Certificate, nil))
	if err != nil {
		return nil, err
	}
	return i.verify(shown, id)
}

// endOf returns when the first certificate of a chain expires.
func endOf(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// verify checks that the certificates belong to the node id, or of any node if id is "". It returns their chain up to the
// authority. An authority that was renewed with its key gives several, of which the most lasting counts.
func (i Identity) verify(shown []*x509.Certificate, id string) ([]*x509.Certificate, error) {
	if len(shown) == 0 {
		return nil, errors.New("there is no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range shown[1:] {
		between.AddCert(c)
	}
	chains, err := shown[0].Verify(x509.VerifyOptions{Roots: i.Authorities, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	switch is := nodeOf(shown[0]); {
	case err != nil:
		return nil, err
	case is == "":
		return nil, errors.New("the certificate is not a node's certificate")
	case id != "" && is != id:
		return nil, fmt.Errorf("the certificate is of node %s, not %s", is, id)
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return endOf(a).Compare(endOf(b)) }), nil
}

// LoadGossipKeys reads the keys for gossip: at least one.
func (d Dir) LoadGossipKeys() (keys [][]byte, err error) {
	text, err := os.ReadFile(d.GossipKeys())
	if err != nil {
		return nil, err
	}
	for line := range strings.FieldsSeq(string(text)) {
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != gossipKeyBytes {
			return nil, fmt.Errorf("%s: key %d is not 32 bytes in base64: headcount cert gossip prints one", d.GossipKeys(), len(keys)+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no key: headcount cert gossip prints one", d.GossipKeys())
	}
	return keys, nil
}
