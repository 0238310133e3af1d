package secure

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// The lifetimes of certificates, unless others are asked for. Apple's systems refuse server certificates that last beyond 825
// days.
const (
	AuthorityLifetime = 3650 * 24 * time.Hour
	Lifetime          = 730 * 24 * time.Hour

	backdated = 24 * time.Hour // for clocks that are behind
)

// Dir is a directory of certificates and keys.
type Dir string

// Pair is the paths of a certificate and its key.
type Pair struct{ Cert, Key string }

func (d Dir) pair(name string) Pair {
	path := filepath.Join(string(d), name)
	return Pair{path + ".crt", path + ".key"}
}

// Authority returns the files of the certificate authority.
func (d Dir) Authority() Pair { return d.pair("ca") }

// Node returns the files of a node.
func (d Dir) Node(id string) Pair { return d.pair("node-" + id) }

// Client returns the files of a client.
func (d Dir) Client(name string) Pair { return d.pair("client-" + name) }

// GossipKeys returns the path of the keys that gossip is encrypted with.
func (d Dir) GossipKeys() string { return filepath.Join(string(d), "gossip.keys") }

// NewGossipKey returns a line for gossip.keys.
func NewGossipKey() string {
	key := make([]byte, gossipKeyBytes)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// MakeAuthority makes the directory, a certificate authority, and a key for gossip. If there is an
// authority, the error matches [fs.ErrExist].
func (d Dir) MakeAuthority(lifetime time.Duration) error {
	for _, path := range []string{d.Authority().Cert, d.Authority().Key} {
		if _, err := os.Stat(path); err == nil {
			return fmt.Errorf("%s: %w", path, fs.ErrExist)
		}
	}
	if err := os.MkdirAll(string(d), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(d.GossipKeys(), []byte(NewGossipKey()+"\n"), 0o600); err != nil {
		return err
	}
	return d.issue(d.Authority(), lifetime, &x509.Certificate{
		Subject:  pkix.Name{CommonName: "Headcount CA " + rand.Text()[:8]}, // tells it from its successor
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, MaxPathLenZero: true,
	})
}

// MakeNode makes or replaces the certificate of a node that clients reach under these names and addresses.
func (d Dir) MakeNode(id string, hosts []string, lifetime time.Duration) error {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: id}, URIs: []*url.URL{{Scheme: "headcount", Opaque: "node:" + id}},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return d.issue(d.Node(id), lifetime, c)
}

// nodeOf returns the ID of the node that a certificate is for, "" if it is for none.
func nodeOf(c *x509.Certificate) string {
	for _, uri := range c.URIs {
		if id, ok := strings.CutPrefix(uri.String(), "headcount:node:"); ok {
			return id
		}
	}
	return ""
}

// MakeClient makes or replaces the certificate of a client.
func (d Dir) MakeClient(name string, lifetime time.Duration) error {
	return d.issue(d.Client(name), lifetime, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
}

// MakeLocal makes the certificates that the given nodes need to run on localhost. It also makes a certificate authority, unless
// the directory has one.
func (d Dir) MakeLocal(ids ...string) error {
	if err := d.MakeAuthority(AuthorityLifetime); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for _, id := range ids {
		if err := d.MakeNode(id, []string{"localhost", "127.0.0.1"}, Lifetime); err != nil {
			return err
		}
	}
	return nil
}

// loadSigner returns the authority that ca.key belongs to. While one replaces another, ca.crt has both.
func (d Dir) loadSigner() (*tls.Certificate, error) {
	files := d.Authority()
	trusted, certErr := os.ReadFile(files.Cert)
	key, keyErr := os.ReadFile(files.Key)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return nil, fmt.Errorf("cannot load the certificate authority (headcount cert ca creates one): %w", err)
	}
	err := errors.New("there is no certificate in PEM")
	for block, rest := pem.Decode(trusted); block != nil; block, rest = pem.Decode(rest) {
		var signer tls.Certificate
		if signer, err = tls.X509KeyPair(pem.EncodeToMemory(block), key); err == nil {
			return &signer, nil
		}
	}
	return nil, fmt.Errorf("%s does not match any certificate authority in %s (%w): if you have replaced the authority, put its key there too", files.Key, files.Cert, err)
}

func (d Dir) issue(to Pair, lifetime time.Duration, c *x509.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	signer := &tls.Certificate{Leaf: c, PrivateKey: key}
	if !c.IsCA {
		if signer, err = d.loadSigner(); err != nil {
			return err
		}
	}
	c.NotBefore, c.NotAfter, c.BasicConstraintsValid = time.Now().Add(-backdated), time.Now().Add(lifetime), true
	public, err := x509.CreateCertificate(rand.Reader, c, signer.Leaf, key.Public(), signer.PrivateKey)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	// In place, so that the files keep the owner that they were given for a node.
	if err := os.WriteFile(to.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600); err != nil {
		return err
	}
	return os.WriteFile(to.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}), 0o644)
}
