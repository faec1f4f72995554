package daemon

import (
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/sys/turns"
)

const (
	// memberProtocol is what a member offers by ALPN. No server selects it.
	memberProtocol = "doozerd-member"

	// overloadBacklog is how many handshakes must still wait after a second for the node to count as overloaded.
	overloadBacklog = 32

	// overloadMemory is how long the status reports an overload after its end.
	overloadMemory = time.Minute

	overloadRemedy = `give doozerd more CPU time, or a certificate with a P-256 key: see sizing.md`
)

// handshakes makes the TLS handshakes of all ports wait for the work of open connections, and reports an overload.
type handshakes struct {
	log          *slog.Logger
	warnings     logbuf.Limiter
	lastOverload atomic.Pointer[time.Time]
}

// inTurns returns config with queues for one port. So a health check does not wait behind the clients of another port.
// config must have GetConfigForClient, or be nil.
func (h *handshakes) inTurns(config *tls.Config) *tls.Config {
	if config == nil {
		return nil
	}
	var queues [dialerKinds]turns.Queue
	for i := range queues {
		queues[i].OnBacklog = h.noteBacklog
	}
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hasTurn := queues[dialerOf(hello)].Wait(func() bool { return socket.HasEnded(hello.Conn) })
		if !hasTurn {
			return nil, net.ErrClosed
		}
		return config.GetConfigForClient(hello)
	}}
}

// Each kind of dialer has its own queue. Anybody can claim to be a member, so the claim gives no more than that.
const (
	clientDialer = iota
	memberDialer
	dialerKinds
)

func dialerOf(hello *tls.ClientHelloInfo) int {
	if slices.Contains(hello.SupportedProtos, memberProtocol) {
		return memberDialer
	}
	return clientDialer
}

func (h *handshakes) noteBacklog(waiting int) {
	if waiting < overloadBacklog {
		return
	}
	h.lastOverload.Store(new(time.Now()))
	if h.warnings.Allow(nil) {
		h.log.Warn("this node is overloaded: new clients wait for their TLS handshakes",
			"waiting", waiting, "remedy", overloadRemedy)
	}
}

// overload describes a recent overload of the node at addr, or returns "".
func (h *handshakes) overload(addr string) string {
	last := h.lastOverload.Load()
	if last == nil || time.Since(*last) > overloadMemory {
		return ""
	}
	return "the node at " + addr + " was overloaded by the TLS handshakes of new clients within the last minute: " +
		overloadRemedy
}
