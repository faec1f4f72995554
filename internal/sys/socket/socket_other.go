//go:build !linux

package socket

import (
	"net"
	"time"
)

// limitUnacknowledged does nothing here. Keepalive probes and write deadlines
// end the connection instead.
func limitUnacknowledged(*net.TCPConn, time.Duration) {}

func isStalled(*net.TCPConn, time.Duration) bool { return false }

func acknowledged(*net.TCPConn) uint64 { return 0 }
