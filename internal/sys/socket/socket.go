// Package socket does with connections what package net has no method for:
//
//	Direct, DirectListener   read and write with fewer context switches, on connections that no other code has used
//	Unblock                  make a connection usable that other code may have set to block
//	TryWriter                write as much as the system takes at once, which needs no deadline
//	EitherListener, TLS      accept connections with and without TLS at one address
//	TCP, Underlying          get at the connection below TLS
//	DetectDeadPeer           end a connection when the machine at the other end is gone
//	Past, Abort              end reads and writes, or the connection, without waiting
//	ResetOnClose             keep the system from sending after the connection was closed
//	Acknowledged             find out whether sent data makes progress
//	HasEnded                 find out without reading that a connection was closed
//	ClosedByServer           recognize the errors of a connection that the server has closed
//
// Build tags choose between two files where systems differ: one named after the system that has the calls, and one *_other.go that
// does without. direct_other.go is also used with the race detector and the sanitizers, which do not see direct reads and writes.
package socket

import (
	"crypto/tls"
	"net"
	"time"
)

// Past is a deadline that has passed: set on a connection, it ends reads and
// writes at once.
var Past = time.Unix(1, 0)

// Underlying returns the connection below conn, the TCP connection of a TLS
// connection for example, or conn itself if there is none.
func Underlying(conn net.Conn) net.Conn {
	if upper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return upper.NetConn()
	}
	return conn
}

// TCP returns the TCP connection that conn is or runs over, nil if none.
func TCP(conn net.Conn) *net.TCPConn {
	if upper, ok := conn.(interface{ NetConn() net.Conn }); ok { // TLS may run over a direct connection
		return TCP(upper.NetConn())
	}
	tcp, _ := conn.(*net.TCPConn)
	return tcp
}

// PlainTCP returns the TCP connection of conn if nothing else, such as TLS, is between them, or nil.
func PlainTCP(conn net.Conn) *net.TCPConn {
	switch conn.(type) {
	case *tls.Conn, *eitherConn:
		return nil
	}
	tcp, _ := Underlying(conn).(*net.TCPConn)
	return tcp
}

// Abort closes conn without the closing message of TLS, for which Close waits
// up to five seconds if the other side does not read.
func Abort(conn net.Conn) { Underlying(conn).Close() }

// DetectDeadPeer makes the system end conn when the machine at the other end is
// gone: by keepalive probes while nothing is sent, and after ackTimeout when
// sent data is not acknowledged. On Linux, ackTimeout also ends a connection
// whose other side is there, but has no room for more data. It reports no failure: setting an option fails
// only on a connection that is already broken, and the next read says so.
func DetectDeadPeer(conn net.Conn, probes net.KeepAliveConfig, ackTimeout time.Duration) {
	if tcp := TCP(conn); tcp != nil {
		_ = tcp.SetKeepAliveConfig(probes)
		limitUnacknowledged(tcp, ackTimeout)
	}
}

// ResetOnClose says whether closing conn, also by the end of the process, resets it. The system then discards what the
// other side has not received. Otherwise it keeps sending that for minutes. It reports no failure, like DetectDeadPeer.
func ResetOnClose(conn net.Conn, on bool) {
	linger := -1
	if on {
		linger = 0
	}
	if tcp := TCP(conn); tcp != nil {
		_ = tcp.SetLinger(linger)
	}
}

// IsStalled reports whether the system has repeated sent data several times, and has got no acknowledgement for d. A slow
// link, or a process that does not read, does not stall a connection. Only Linux tells: elsewhere the result is false.
func IsStalled(conn net.Conn, d time.Duration) bool {
	tcp := TCP(conn)
	return tcp != nil && isStalled(tcp, d)
}

// Acknowledged returns how many bytes the system at the other end has received. Only Linux tells: elsewhere, and for
// other connections than TCP, the result is 0.
func Acknowledged(conn net.Conn) uint64 {
	if tcp := TCP(conn); tcp != nil {
		return acknowledged(tcp)
	}
	return 0
}
