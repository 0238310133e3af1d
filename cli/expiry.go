package cli

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strconv"
	"time"

	"headcount/internal/finding"
)

// A certificate is warned of in the last eighth of its lifetime. cert-manager renews with a third left by default, and
// its manual's example with a sixth, so the warning means that a renewal has failed. Long lifetimes need no longer
// notice than it takes to act, which is more for an authority, because all clients must learn of its successor.
const (
	noticeDivisor      = 8
	noticeMax          = 30 * 24 * time.Hour
	authorityNoticeMax = 180 * 24 * time.Hour
)

// certificate is a certificate that a node's ports depend on.
type certificate struct {
	*x509.Certificate
	use       string // names the node's own certificate in this chain
	authority bool
}

// certificatesOf returns the certificates of a chain, which begins with the node's own certificate.
func certificatesOf(use string, chain []*x509.Certificate) (all []certificate) {
	for i, c := range chain {
		all = append(all, certificate{c, use, i > 0})
	}
	return all
}

// notice returns how long before its end the certificate is warned of.
func (c certificate) notice() time.Duration {
	notice := c.NotAfter.Sub(c.NotBefore) / noticeDivisor
	if c.authority {
		return min(notice, authorityNoticeMax)
	}
	return min(notice, noticeMax)
}

func byEnd(a, b certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// expiring returns the finding about the first certificate to end, among those that should have been renewed.
func expiring(all []certificate, now time.Time) (f finding.Finding, found bool) {
	due := slices.DeleteFunc(slices.Clone(all), func(c certificate) bool { return c.NotAfter.Sub(now) >= c.notice() })
	if len(due) == 0 {
		return f, false
	}
	c, ends := slices.MinFunc(due, byEnd), "expires"
	if now.After(c.NotAfter) {
		ends = "expired"
	}
	ends += " at " + c.NotAfter.UTC().Format(time.RFC3339)
	if !c.authority {
		return finding.New(finding.CertificateOld, "%s %s", c.use, ends), true
	}
	name := strconv.Quote(cmp.Or(c.Subject.CommonName, c.Subject.String()))
	return finding.New(finding.CertificateOld, "the authority %s of %s %s", name, c.use, ends).
		Advise("replace the authority, and the certificates that it has signed: see docs/SECURITY.md#replacing-the-certificate-authority"), true
}
