package secure_test

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headcount/internal/secure"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError wants an error with this text in it, or none if the text is empty.
func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: error %v, want %q", what, err, text)
	}
}

// newDir makes an authority and certificates of these nodes.
func newDir(t *testing.T, ids ...string) secure.Dir {
	t.Helper()
	dir := secure.Dir(filepath.Join(t.TempDir(), "certs"))
	must(t, dir.MakeLocal(ids...))
	return dir
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func move(from, to secure.Pair) error {
	return errors.Join(os.Rename(from.Cert, to.Cert), os.Rename(from.Key, to.Key))
}

func TestOnlyTheOwnerReadsKeys(t *testing.T) {
	dir := newDir(t, "a")
	must(t, dir.MakeClient("app", time.Hour))
	for _, name := range []string{"ca.key", "node-a.key", "client-app.key", "gossip.keys"} {
		info, err := os.Stat(filepath.Join(string(dir), name))
		must(t, err)
		if info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
	}
}

func TestAnAuthorityIsNeverReplaced(t *testing.T) {
	dir := newDir(t, "a")
	gossipKeys := read(t, dir.GossipKeys())
	must(t, dir.MakeLocal("b"))
	must(t, os.Remove(dir.Authority().Key)) // as on a node
	if err := dir.MakeAuthority(time.Hour); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second authority: %v, want %v", err, fs.ErrExist)
	}
	wantError(t, "signing without the key", dir.MakeNode("a", nil, time.Hour), "headcount cert ca")
	for _, id := range []string{"a", "b"} {
		_, err := dir.LoadIdentity(id)
		wantError(t, id, err, "")
	}
	if !bytes.Equal(read(t, dir.GossipKeys()), gossipKeys) {
		t.Error("the gossip keys are replaced")
	}
}

func TestWhatCertificatesAreGoodFor(t *testing.T) {
	dir := newDir(t)
	must(t, errors.Join(dir.MakeNode("a", []string{"a.example", "::1"}, time.Hour), dir.MakeClient("app", time.Hour)))
	roots, err := secure.LoadAuthorities(dir.Authority().Cert)
	must(t, err)
	asClient := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	for what, c := range map[string]struct {
		files   secure.Pair
		use     x509.VerifyOptions
		refusal string
	}{
		"a node by its name":        {dir.Node("a"), x509.VerifyOptions{DNSName: "a.example"}, ""},
		"a node by its address":     {dir.Node("a"), x509.VerifyOptions{DNSName: "::1"}, ""},
		"a node by another name":    {dir.Node("a"), x509.VerifyOptions{DNSName: "b.example"}, "not b.example"},
		"a node as a client":        {dir.Node("a"), x509.VerifyOptions{KeyUsages: asClient}, ""},
		"on a clock that is behind": {dir.Node("a"), x509.VerifyOptions{CurrentTime: time.Now().Add(-time.Hour)}, ""},
		"a client":                  {dir.Client("app"), x509.VerifyOptions{KeyUsages: asClient}, ""},
		"a client as a server":      {dir.Client("app"), x509.VerifyOptions{}, "key usage"},
	} {
		certificate, err := c.files.Load()
		must(t, err)
		c.use.Roots = roots
		_, err = certificate.Leaf.Verify(c.use)
		wantError(t, what, err, c.refusal)
	}
}

func TestAnIdentityExpiresWithItsCertificateOrItsAuthority(t *testing.T) {
	for _, lifetimes := range [][2]time.Duration{{time.Hour, 2 * time.Hour}, {2 * time.Hour, time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			dir := secure.Dir(t.TempDir())
			must(t, errors.Join(dir.MakeAuthority(lifetimes[0]), dir.MakeNode("a", nil, lifetimes[1])))
			identity, err := dir.LoadIdentity("a")
			if left := time.Until(identity.Expires); left != time.Hour || err != nil {
				t.Errorf("lifetimes %v: expires in %v, %v", lifetimes, left, err)
			}
			time.Sleep(time.Hour + time.Second)
			_, err = dir.LoadIdentity("a")
			wantError(t, "after an hour", err, "expired")
		})
	}
}

func TestLoadIdentityRefusesWhatOtherNodesWould(t *testing.T) {
	for refusal, spoil := range map[string]func(secure.Dir) error{
		"is of node b, not a": func(d secure.Dir) error { return move(d.Node("b"), d.Node("a")) },
		"is not a node's": func(d secure.Dir) error {
			return errors.Join(d.MakeClient("a", time.Hour), move(d.Client("a"), d.Node("a")))
		},
		"unknown authority":     func(d secure.Dir) error { return move(newDir(t, "a").Node("a"), d.Node("a")) },
		"does not match":        func(d secure.Dir) error { return os.Rename(d.Node("b").Key, d.Node("a").Key) },
		"no certificate in PEM": func(d secure.Dir) error { return os.Truncate(d.Authority().Cert, 100) },
		"ca.crt: no such file":  func(d secure.Dir) error { return os.Remove(d.Authority().Cert) },
	} {
		dir := newDir(t, "a", "b")
		must(t, spoil(dir))
		_, err := dir.LoadIdentity("a")
		wantError(t, "LoadIdentity", err, refusal)
	}
}

func TestLoadGossipKeys(t *testing.T) {
	dir, first, second := secure.Dir(t.TempDir()), secure.NewGossipKey(), secure.NewGossipKey()
	load := func(text string) ([][]byte, error) {
		must(t, os.WriteFile(dir.GossipKeys(), []byte(text), 0o600))
		return dir.LoadGossipKeys()
	}
	encode := base64.StdEncoding.EncodeToString
	if keys, err := load(first + "\r\n\n" + second); len(keys) != 2 || encode(keys[0]) != first || encode(keys[1]) != second || first == second {
		t.Errorf("%q and %q are read as %x, %v", first, second, keys, err)
	}
	for text, refusal := range map[string]string{
		"\n":                                    "has no key",
		"not-base64":                            "key 1 is not",
		first + "\n" + encode(make([]byte, 16)): "key 2 is not",
	} {
		_, err := load(text)
		wantError(t, text, err, refusal)
	}
}
