package main

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/internal/expiry"
)

// warningOfExpiry returns a copy of config that warns once if a certificate is about to expire. That of a server, or its
// CA, comes before the client's own: certificates that were issued together expire together, and then no client connects.
func (c *call) warningOfExpiry(config *tls.Config) *tls.Config {
	if config == nil || c.expiryWarning == nil {
		return config
	}
	config = config.Clone()
	config.VerifyConnection = func(state tls.ConnectionState) error {
		now := time.Now()
		warn := func(format string, cert *x509.Certificate) {
			c.expiryWarning.Do(func() { c.Warn(format, console.Printable(cert.Subject.String()), expiry.Describe(cert, now)) })
		}
		if ending := endingCertificate(state.VerifiedChains, now); ending != nil {
			warn("the certificate of %s %s, and then no client connects: renew it", ending)
		}
		for _, own := range config.Certificates {
			if own.Leaf != nil && expiry.IsImminent(own.Leaf, now) {
				warn("the certificate of %s in -tlscert %s: renew it", own.Leaf)
			}
		}
		return nil
	}
	return config
}

// endingCertificate returns a certificate that is about to expire, or nil if one of the chains has none. One chain is
// enough, as after the renewal of a CA with the same key.
func endingCertificate(chains [][]*x509.Certificate, now time.Time) (ending *x509.Certificate) {
	for _, chain := range chains {
		k := slices.IndexFunc(chain, func(cert *x509.Certificate) bool { return expiry.IsImminent(cert, now) })
		if k < 0 {
			return nil
		}
		ending = chain[k]
	}
	return ending
}
