package link

import (
	"net"
	"time"
)

// Times of a link, in the order in which they matter. The first five are defaults of [Config].
//
//	DefaultDialTimeout         2 s       for each IP address; TCP repeats a lost SYN after one second, so there is time for that
//	DefaultHandshakeTimeout    5 s       to prove the identity of both sides, TLS included
//	DefaultWriteTimeout        5 s       for a chunk of frames; short, because after a network failure a new link recovers first
//	DefaultSilence             10 s      an incoming link without a frame is closed
//	DefaultMaxBackoff          1 s       the longest pause between two attempts; a restarted process is found after this
//
//	lookupPatience             0.25 s    an attempt waits for a name server, and then uses the last addresses, or fails
//	lookupTimeout              30 s      for a lookup; a resolver waits 5 s for each silent name server
//	nextAddrDelay              0.25 s    an IP address is dialled beside one that does not answer
//	stallTime                  1 s       without an acknowledgement of TCP; then a link dials beside its connection
//	stallCheckInterval         0.25 s    between two checks of that
//	minBackoff                 20 ms     the first pause between two attempts
//	arrivingInterval           20 ms     between two reports that a frame is arriving
//	heartbeatsPerSilence       4         a link without frames carries a heartbeat every 2.5 s, so three of them may be late
//	farewellTimeout            1 s       to tell the other side that a link is not needed any more; a busy host takes that long
//	keepAlive                  25 s      the kernel closes an outgoing connection when the remote host is gone
const (
	DefaultDialTimeout      = 2 * time.Second
	DefaultHandshakeTimeout = 5 * time.Second
	DefaultWriteTimeout     = 5 * time.Second
	DefaultSilence          = 10 * time.Second
	DefaultMaxBackoff       = time.Second

	lookupPatience       = 250 * time.Millisecond
	lookupTimeout        = 30 * time.Second
	nextAddrDelay        = 250 * time.Millisecond
	stallTime            = time.Second
	stallCheckInterval   = 250 * time.Millisecond
	minBackoff           = 20 * time.Millisecond
	arrivingInterval     = 20 * time.Millisecond
	heartbeatsPerSilence = 4
	farewellTimeout      = time.Second
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}
