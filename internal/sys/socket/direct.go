package socket

import (
	"net"
	"os"
)

// Direct returns a connection that does the same as conn. If conn is a TCP connection, and the system allows it, reads and
// writes do not tell the Go scheduler that they call the system. They never wait there, because such a socket does not block.
// With few processors, that saves half of the context switches of a busy process.
//
// Only this process's own connections may be direct. Other code may have called File and Fd, which make a descriptor block:
// then a direct read would wait in the system, and the next garbage collection would never end.
//
// Reads and writes may be concurrent with each other, but there may be only one of each at a time.
func Direct(conn net.Conn) net.Conn {
	if !directCalls {
		return conn
	}
	return direct(conn)
}

// directCalls is false if the user has turned these calls off, for a Go release or a system where they fail.
var directCalls = os.Getenv("DOOZER_DIRECT_CALLS") != "0"

// DirectListener returns a listener that accepts the connections of l, and makes them Direct.
func DirectListener(l net.Listener) net.Listener { return directListener{l} }

type directListener struct{ net.Listener }

func (l directListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Direct(conn), nil
}
