//go:build !unix

package socket

import "net"

// HasEnded cannot tell here whether the next read would fail.
func HasEnded(net.Conn) bool { return false }
