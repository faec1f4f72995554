package link

import (
	"errors"
	"net"
	"os/exec"
	"testing"

	"github.com/bmizerany/assert"
	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/internal/test/isolated"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// A node behind a firewall may be part of a quorum, so its peers must not take it for dead.
func TestOnlyAResetShowsThatNobodyListens(t *testing.T) {
	need.Long(t)
	need.Programs(t, "ip", "nft")
	isolated.RunInNetwork(t, func(t *testing.T) {
		const firewall = `ip link set lo up && nft 'table inet t { chain c { type filter hook input priority 0; tcp dport 1001 reject; }; }'`
		out, err := reaper.CombinedOutput(exec.Command("sh", "-c", firewall))
		assert.Equal(t, nil, err, string(out))
		for _, host := range []string{"127.0.0.1", "[::1]"} {
			_, err := dialAny(t.Context(), new(net.Dialer), []string{host + ":1000"})
			assert.T(t, errors.Is(explain(err), ErrNobody), err)
			_, err = dialAny(t.Context(), new(net.Dialer), []string{host + ":1001"})
			assert.T(t, errors.Is(err, errRejected) && !errors.Is(explain(err), ErrNobody), err)
		}
	})
}

// With the error queue, one ICMP message would end a link.
func TestConnectionHasNoErrorQueue(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	defer l.Close()
	conn, err := dialIP(t.Context(), net.Dialer{}, l.Addr().String())
	assert.Equal(t, nil, err)
	defer conn.Close()
	assert.Equal(t, 0, socketOption(t, conn, unix.SOL_IP, unix.IP_RECVERR))
}
