package daemon

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/logbuf"
)

// wrongSecretsLogInterval is the least time between two log messages about wrong secrets.
const wrongSecretsLogInterval = 10 * time.Second

// wrongSecrets counts the wrong secrets from clients and browsers, and logs them. Somebody may be
// guessing, or has missed a change of the secret.
type wrongSecrets struct {
	log     *slog.Logger
	limiter logbuf.Limiter
	count   atomic.Uint64
}

// add counts a wrong secret from an address.
func (g *wrongSecrets) add(from string) {
	if n := g.count.Add(1); g.limiter.AllowEvery(wrongSecretsLogInterval, nil) {
		g.log.Warn("wrong secret", "from", from, "count", n)
	}
}
