// Package expiry says from when on the end of a certificate is announced, for both programs.
package expiry

import (
	"crypto/x509"
	"fmt"
	"time"
)

// Notice is how long before its end a node warns of a certificate, unless a quarter of the lifetime is shorter.
const Notice = 14 * 24 * time.Hour

func noticeOf(c *x509.Certificate) time.Duration { return min(Notice, c.NotAfter.Sub(c.NotBefore)/4) }

// IsNear reports whether the notice of a certificate has begun. It stays true after the end.
func IsNear(c *x509.Certificate, now time.Time) bool { return c.NotAfter.Sub(now) < noticeOf(c) }

// IsImminent is IsNear for the last quarter of the notice.
func IsImminent(c *x509.Certificate, now time.Time) bool { return c.NotAfter.Sub(now) < noticeOf(c)/4 }

// Describe returns the end of a certificate as the predicate of a sentence.
func Describe(c *x509.Certificate, now time.Time) string {
	verb := "expires"
	if now.After(c.NotAfter) {
		verb = "has expired"
	}
	return fmt.Sprintf("%s at %s", verb, c.NotAfter.UTC().Format(time.RFC3339))
}
