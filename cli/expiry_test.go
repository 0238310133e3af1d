package cli

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"headcount/internal/config"
	"headcount/internal/secure"
)

const day = 24 * time.Hour

func TestCertificatesAreWarnedOfOnlyAfterTheirRenewalIsDue(t *testing.T) {
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		lifetime, notice time.Duration
		authority        bool
	}{
		{day, 3 * time.Hour, false},
		{90 * day, 270 * time.Hour, false},
		{365 * day, 30 * day, false},
		{90 * day, 270 * time.Hour, true},
		{365 * day, 1095 * time.Hour, true},
		{3650 * day, 180 * day, true},
	} {
		inUse := []certificate{{&x509.Certificate{NotBefore: end.Add(-c.lifetime), NotAfter: end}, "the node's certificate", c.authority}}
		for left, want := range map[time.Duration]string{
			c.lifetime/3 - time.Hour: "", // cert-manager renews by default, and may need a second try
			c.notice + time.Second:   "",
			c.notice - time.Second:   "the node's certificate expires at 2030-01-01T00:00:00Z",
			-time.Second:             "the node's certificate expired at",
		} {
			f, found := expiring(inUse, end.Add(-left))
			if found != (want != "") || !strings.Contains(f.Message, want) || found && strings.Contains(f.Advice, "authority") != c.authority {
				t.Errorf("%+v, with %v left: %q, want %q", c, left, f, want)
			}
		}
	}
}

func TestEveryCertificateInUseIsWatched(t *testing.T) {
	dir, public, c := secure.Dir(t.TempDir()), secure.Dir(t.TempDir()), config.Default()
	c.Security.Certs, c.Security.PeerTLS, c.HTTP.TLS = string(dir), config.Require, config.Require
	after := func(change error, want string) {
		t.Helper()
		e, err := loadEncryption(c, "n1")
		if err := errors.Join(change, err); err != nil {
			t.Fatal(err)
		}
		if f, found := expiring(e.inUse, time.Now()); found != (want != "") || !strings.HasPrefix(f.Message, want) {
			t.Errorf("%q, want %q", f.Message, want)
		}
	}
	after(errors.Join(dir.MakeAuthority(time.Hour), dir.MakeNode("n1", nil, secure.Lifetime)), `the authority "Headcount CA `)
	after(renewAuthority(dir), "")
	after(dir.MakeNode("n1", nil, time.Hour), "the node's certificate expires")
	after(dir.MakeNode("n1", nil, day), "")
	c.HTTP.CertFile, c.HTTP.KeyFile = public.Node("web").Cert, public.Node("web").Key
	after(errors.Join(public.MakeAuthority(secure.AuthorityLifetime), public.MakeNode("web", nil, time.Hour)), "the node's http.cert_file expires")
}

// renewAuthority adds a certificate for the same key to ca.crt, after the old one.
func renewAuthority(dir secure.Dir) error {
	old, err := dir.Authority().Load()
	if err != nil {
		return err
	}
	next := *old.Leaf
	next.SerialNumber, next.NotAfter = nil, time.Now().Add(secure.AuthorityLifetime)
	renewed, err := x509.CreateCertificate(rand.Reader, &next, &next, next.PublicKey, old.PrivateKey)
	if err != nil {
		return err
	}
	var bundle []byte
	for _, c := range [][]byte{old.Leaf.Raw, renewed} {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
	}
	return os.WriteFile(dir.Authority().Cert, bundle, 0o600)
}
