package etcd

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// This file serves clients that offer both HTTP/1.1 and HTTP/2 in their TLS handshake, as proxies do. They may send gRPC
// and JSON on one connection, and the gRPC server takes only whole connections. So the HTTP server gets these, and passes
// calls of gRPC on through a pipe. grpc.Server.ServeHTTP would need no pipe, but it reads requests without any limit.

// Protocols returns the names for ALPN, which the TLS configuration of [ListenTLS] must offer.
func Protocols() []string { return []string{"h2", "http/1.1"} }

// ListenTLS returns what secure makes of l and config, but lets a [Server] know which protocols each client has offered.
func ListenTLS(l net.Listener, config *tls.Config, secure func(net.Listener, *tls.Config) net.Listener) net.Listener {
	noting := config.Clone()
	noting.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.Conn.LocalAddr().(*offer).hasHTTP1.Store(slices.Contains(hello.SupportedProtos, "http/1.1"))
		if config.GetConfigForClient == nil {
			return config, nil
		}
		return config.GetConfigForClient(hello)
	}
	return secure(offerListener{l}, noting)
}

// An offer is the local address of a connection. Every wrapper passes that on, so both sides of TLS find it.
type offer struct {
	net.Addr
	hasHTTP1 atomic.Bool
}

type offerListener struct{ net.Listener }

// Accept returns the next connection.
func (l offerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return offerConn{conn, &offer{Addr: conn.LocalAddr()}}, nil
}

type offerConn struct {
	net.Conn
	offer *offer
}

// LocalAddr returns the offer.
func (c offerConn) LocalAddr() net.Addr { return c.offer }

// NetConn returns the connection below, for socket.Underlying.
func (c offerConn) NetConn() net.Conn { return c.Conn }

func offersHTTP1(conn net.Conn) bool {
	o, ok := conn.LocalAddr().(*offer)
	return ok && o.hasHTTP1.Load()
}

func isGRPC(r *http.Request) bool {
	return r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// newRelay returns a transport that leads to the gRPC server. Its connection has the identity of outer and limits of its
// own, and ends with outer.
func (s *Server) newRelay(outer *clientConn) *http.Transport {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{
		Protocols: &protocols, MaxConnsPerHost: 1, DisableCompression: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: streamWindow},
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			near, far, err := newPipe()
			if err != nil {
				return nil, err
			}
			inner := newClientConn(far, outer.count)
			inner.outer = outer
			context.AfterFunc(outer.life, func() { inner.Close() })
			s.fallback.conns.put(inner)
			return near, nil
		},
	}
}

// newPipe returns both ends of a connection with a buffer. Both sides of HTTP/2 write first.
func newPipe() (near, far net.Conn, err error) {
	l := bufconn.Listen(streamWindow)
	defer l.Close()
	accepted := make(chan net.Conn)
	go func() {
		conn, _ := l.Accept() // nil if Dial fails, too
		accepted <- conn
	}()
	near, err = l.Dial()
	return near, <-accepted, err
}

// relay passes a call of gRPC on.
func relay(w http.ResponseWriter, r *http.Request, to http.RoundTripper) {
	out := r.Clone(r.Context())
	out.RequestURI, out.URL.Scheme, out.URL.Host = "", "http", "inside"
	resp, err := to.RoundTrip(out)
	if err != nil {
		refuseCall(w, status.New(codes.Unavailable, "doozerd: the connection is closing"))
		return
	}
	defer resp.Body.Close()
	maps.Copy(w.Header(), resp.Header)
	if resp.Header.Get("Grpc-Status") != "" { // clients expect such a header to end the stream, so it must not be flushed
		return
	}
	w.WriteHeader(resp.StatusCode)
	flushing := flushWriter{w}
	if _, err = flushing.Write(nil); err == nil {
		_, err = io.CopyBuffer(flushing, resp.Body, make([]byte, relayBuffer))
	}
	if err != nil {
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", strconv.Itoa(int(codes.Unavailable)))
		return
	}
	for name, values := range resp.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
}

// refuseCall answers a call of gRPC with an error whose message is plain ASCII.
func refuseCall(w http.ResponseWriter, why *status.Status) {
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(int(why.Code())))
	w.Header().Set("Grpc-Message", why.Message())
}

type flushWriter struct{ w http.ResponseWriter }

// Write sends b at once.
func (f flushWriter) Write(b []byte) (int, error) {
	n, err := f.w.Write(b)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(f.w).Flush()
}
