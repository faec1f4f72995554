//go:build !linux || race || msan || asan

package socket

import "net"

// direct returns conn. Detectors must know of reads and writes, and other systems have no such calls.
func direct(conn net.Conn) net.Conn { return conn }
