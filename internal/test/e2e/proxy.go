package e2e

import (
	"io"
	"net"
	"sync"
)

// A Proxy forwards connections to a server, and can be cut. Its port stays open then, because another program could get it
// otherwise.
type Proxy struct {
	Addr      string
	Connected chan struct{} // gets a value with the first response on each connection

	listener net.Listener
	mu       sync.Mutex
	to       string // "" while the proxy is cut
	conns    []net.Conn
}

// Nobody is the address of a server that accepts connections and never responds.
const Nobody = "nobody"

// maxProxied limits the connections through one proxy.
const maxProxied = 1000

// NewProxy opens a proxy for the server at an address.
func NewProxy(to string) (*Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{Addr: l.Addr().String(), Connected: make(chan struct{}, maxProxied), listener: l, to: to}
	go p.serve()
	return p, nil
}

// Join forwards new connections to the server at an address.
func (p *Proxy) Join(to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = to
}

// Cut closes all connections, and each new one at once, until Join.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = ""
	for _, c := range p.conns {
		c.Close()
	}
	p.conns = nil
}

// Close closes the port and all connections.
func (p *Proxy) Close() {
	p.listener.Close()
	p.Cut()
}

func (p *Proxy) serve() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		server := p.connect(client)
		if server == nil {
			client.Close()
			continue
		}
		go forward(client, server)
		go func() {
			first := make([]byte, 1<<10)
			n, _ := server.Read(first)
			if _, err := client.Write(first[:n]); n > 0 && err == nil {
				p.Connected <- struct{}{}
			}
			forward(server, client)
		}()
	}
}

// connect returns a connection to the server, or nil if the proxy is cut or the server cannot be reached.
func (p *Proxy) connect(client net.Conn) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	server, _ := net.Pipe() // to nobody
	if p.to != Nobody {
		var err error
		if server, err = net.Dial("tcp", p.to); err != nil { // always, if there is no address
			return nil
		}
	}
	p.conns = append(p.conns, client, server)
	return server
}

func forward(from, to net.Conn) {
	_, _ = io.Copy(to, from)
	to.Close()
}
