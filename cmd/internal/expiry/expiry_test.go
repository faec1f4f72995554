package expiry

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestNoticeFollowsTheLifetime(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		lifetime, left     time.Duration
		isNear, isImminent bool
	}{
		{730 * day, 15 * day, false, false},
		{730 * day, 4 * day, true, false},
		{730 * day, 3 * day, true, true},
		{730 * day, -day, true, true},
		{day, 7 * time.Hour, false, false},
		{day, 2 * time.Hour, true, false},
		{day, time.Hour, true, true},
	} {
		cert := &x509.Certificate{NotBefore: now.Add(c.left - c.lifetime), NotAfter: now.Add(c.left)}
		assert.Equal(t, []bool{c.isNear, c.isImminent}, []bool{IsNear(cert, now), IsImminent(cert, now)}, c)
	}
}
