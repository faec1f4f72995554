package main

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/internal/expiry"
)

// warningOfExpiry returns a copy of config that warns once if the certificate of a server, or its CA, is about to
// expire. Certificates that were issued together expire together, and then no client connects.
func (c *call) warningOfExpiry(config *tls.Config) *tls.Config {
	if config == nil || c.expiryWarning == nil {
		return config
	}
	config = config.Clone()
	config.VerifyConnection = func(state tls.ConnectionState) error {
		now := time.Now()
		isImminent := func(cert *x509.Certificate) bool { return expiry.IsImminent(cert, now) }
		var ending *x509.Certificate
		for _, chain := range state.VerifiedChains {
			k := slices.IndexFunc(chain, isImminent)
			if k < 0 {
				return nil // one chain is enough, as after the renewal of a CA with the same key
			}
			ending = chain[k]
		}
		if ending != nil {
			c.expiryWarning.Do(func() {
				c.Warn("the certificate of %s %s, and then no client connects: renew it",
					console.Printable(ending.Subject.String()), expiry.Describe(ending, now))
			})
		}
		return nil
	}
	return config
}
