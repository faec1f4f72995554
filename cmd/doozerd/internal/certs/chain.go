package certs

import (
	"crypto/x509"
	"slices"
	"time"
)

// intermediates returns the readable certificates that follow the leaf in its file.
func (s *set) intermediates() (certs []*x509.Certificate) {
	for _, der := range s.pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

// findFirstToExpire returns the certificate that ends the longest-lived chain from the leaf to a trusted root. So an
// unneeded cross-signature does not count. Without a valid chain, clients may need any certificate of the file.
// The root does not count either: [Keeper.Authority] reports its expiry.
func (s *set) findFirstToExpire(now time.Time) *x509.Certificate {
	leaf, between := s.pair.Leaf, s.intermediates()
	firstOf := func(certs []*x509.Certificate) *x509.Certificate {
		return slices.MinFunc(append([]*x509.Certificate{leaf}, certs...), byExpiry)
	}
	if firstOf(between) == leaf {
		return leaf
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: s.pool, Intermediates: poolOf(between), CurrentTime: now})
	if err != nil {
		return firstOf(between)
	}
	var ends []*x509.Certificate
	for _, chain := range chains {
		withoutRoot := chain[:len(chain)-1]
		ends = append(ends, firstOf(withoutRoot))
	}
	return slices.MaxFunc(ends, byExpiry)
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
