package pgurl

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// revocations are sslcrl and sslcrldir. Lists are renewed often, so each connection reads them anew.
type revocations struct{ file, dir string }

// hashedName is what `openssl rehash` calls a list.
var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.r\d+$`)

// revocations fails if the lists cannot be read.
func (s settings) revocations() (revocations, error) {
	r := revocations{s.get("sslcrl"), s.get("sslcrldir")}
	if home, err := os.UserHomeDir(); err == nil && !r.isGiven() {
		usual := filepath.Join(home, ".postgresql", "root.crl")
		if _, err := os.Stat(usual); err == nil {
			r.file = usual
		}
	}
	if _, err := (revocations{file: r.file}).read(); err != nil {
		return r, s.refuse("sslcrl", "cannot be read: %w", err)
	}
	if _, err := (revocations{dir: r.dir}).read(); err != nil {
		return r, s.refuse("sslcrldir", "cannot be read: %w", err)
	}
	return r, nil
}

func (r revocations) isGiven() bool { return r != revocations{} }

func (r revocations) read() (lists []*x509.RevocationList, err error) {
	var paths []string
	if r.dir != "" {
		entries, err := os.ReadDir(r.dir)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if hashedName.MatchString(entry.Name()) {
				paths = append(paths, filepath.Join(r.dir, entry.Name()))
			}
		}
		if paths == nil {
			return nil, fmt.Errorf("%s has no revocation list with a hashed name: run openssl rehash on that directory", r.dir)
		}
	}
	if r.file != "" {
		paths = append(paths, r.file)
	}
	for _, path := range paths {
		more, err := readLists(path)
		if err != nil {
			return nil, err
		}
		lists = append(lists, more...)
	}
	return lists, nil
}

func readLists(path string) (lists []*x509.RevocationList, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "X509 CRL" {
			continue
		}
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w: give a list of version 2, which openssl ca makes if crlnumber is set", path, err)
		}
		lists = append(lists, list)
	}
	if lists == nil {
		return nil, fmt.Errorf("%s has no revocation list in PEM form", path)
	}
	return lists, nil
}

// check passes if in one of the chains, each authority has a current list and has not revoked the next certificate.
func (r revocations) check(chains [][]*x509.Certificate) error {
	lists, err := r.read()
	if err != nil {
		return fmt.Errorf("reading sslcrl or sslcrldir: %w", err)
	}
	for _, chain := range chains {
		err = nil
		for i := range max(len(chain)-1, 1) { // a chain of one has signed itself
			err = errors.Join(err, checkCertificate(chain[i], chain[min(i+1, len(chain)-1)], lists))
		}
		// A chain ends at the first trusted certificate. That may be an intermediate one, whose issuer is not at hand to
		// check a signature with.
		top := chain[len(chain)-1]
		for _, list := range lists {
			if err == nil && bytes.Equal(list.RawIssuer, top.RawIssuer) {
				err = checkAbsent(top, list)
			}
		}
		if err == nil {
			return nil
		}
	}
	return err
}

func checkAbsent(certificate *x509.Certificate, list *x509.RevocationList) error {
	isMeant := func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(certificate.SerialNumber) == 0 }
	if slices.ContainsFunc(list.RevokedCertificateEntries, isMeant) {
		return fmt.Errorf("the certificate of %q is revoked: give the server a new one", certificate.Subject)
	}
	return nil
}

func checkCertificate(certificate, issuer *x509.Certificate, lists []*x509.RevocationList) error {
	now, covered := time.Now(), false
	for _, list := range lists {
		if !bytes.Equal(list.RawIssuer, certificate.RawIssuer) || list.CheckSignatureFrom(issuer) != nil {
			continue
		}
		if err := checkAbsent(certificate, list); err != nil {
			return err
		}
		covered = covered || !now.Before(list.ThisUpdate) && (list.NextUpdate.IsZero() || now.Before(list.NextUpdate))
	}
	if !covered {
		return fmt.Errorf("sslcrl and sslcrldir have no current revocation list of %q: add or renew it", certificate.Issuer)
	}
	return nil
}
