//go:build !linux

package link

import (
	"context"
	"net"
)

// dialIP connects to one IP address. This system cannot tell a firewall's rejection from a refusal by the host.
func dialIP(ctx context.Context, d net.Dialer, addr string) (net.Conn, error) {
	return d.DialContext(ctx, "tcp", addr)
}
