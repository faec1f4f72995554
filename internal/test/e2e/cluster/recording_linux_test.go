package cluster

import (
	"encoding/binary"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

// A stream is what was sent over one connection in one direction.
type stream struct {
	to    string // the address of the receiving node
	bytes []byte
	next  uint32 // the next sequence number
}

// A recording has the streams between host 1 and other hosts.
type recording struct {
	fd      int
	end     atomic.Bool
	done    chan struct{}
	streams map[string]*stream // by addresses and ports
}

const (
	maxStream  = 256 << 10                      // recorded of one connection
	everything = uint16(syscall.ETH_P_ALL) << 8 // in the order of the network
)

// record starts to record the packets on the interface of host 1.
func (c *Cluster) record(t *testing.T) *recording {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, int(everything))
	assert.Equal(t, nil, err)
	wire, err := net.InterfaceByName(c.prefix + "1")
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, syscall.Bind(fd, &syscall.SockaddrLinklayer{Protocol: everything, Ifindex: wire.Index}))
	look := syscall.Timeval{Usec: 50_000} // whether to end
	assert.Equal(t, nil, syscall.SetsockoptTimeval(fd, syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &look))
	p := &recording{fd: fd, done: make(chan struct{}), streams: map[string]*stream{}}
	go p.readPackets()
	return p
}

func (p *recording) readPackets() {
	defer close(p.done)
	packet := make([]byte, maxPacket)
	for !p.end.Load() {
		if n, _, err := syscall.Recvfrom(p.fd, packet, 0); err == nil {
			p.addPacket(packet[:n])
		}
	}
}

// addPacket adds a packet to its stream, if it goes to a node.
func (p *recording) addPacket(packet []byte) {
	const ipv4, tcp, port, syn = 4, 6, 8046, 2
	if len(packet) < 40 || packet[0]>>4 != ipv4 || packet[9] != tcp {
		return
	}
	from, to := net.IP(packet[12:16]).String(), net.IP(packet[16:20]).String()
	segment := packet[4*(packet[0]&15) : binary.BigEndian.Uint16(packet[2:])]
	if binary.BigEndian.Uint16(segment[2:]) != port {
		return
	}
	seq, key := binary.BigEndian.Uint32(segment[4:]), from+to+string(segment[:2])
	if segment[13]&syn != 0 {
		p.streams[key] = &stream{to: to + ":8046", next: seq + 1}
		return
	}
	s, body := p.streams[key], segment[4*(segment[12]>>4):]
	if s == nil || seq != s.next || len(s.bytes) > maxStream {
		return
	}
	s.bytes = append(s.bytes, body...)
	s.next += uint32(len(body))
}

// stop ends the recording, and returns the streams of members. Those of clients are left out.
func (p *recording) stop() (said []stream) {
	p.end.Store(true)
	<-p.done
	syscall.Close(p.fd)
	for _, s := range p.streams {
		if len(s.bytes) > 4 && s.bytes[0] == 0xd0 {
			said = append(said, *s)
		}
	}
	return said
}
