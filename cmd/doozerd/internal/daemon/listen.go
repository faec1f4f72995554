package daemon

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
)

// portPatience is how long a port may be in use before that is an error. A process that was killed a moment ago may still have it, and the
// kernel does not tell when it has ended.
const portPatience = 2 * time.Second

// listen listens on the address that a flag gives. It tries again for patience while the port is in use.
func listen(flag, addr string, patience time.Duration) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	for until := time.Now().Add(patience); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(until); {
		time.Sleep(20 * time.Millisecond)
		l, err = net.Listen("tcp", addr)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, addr, listenError{err})
	}
	return l, nil
}

// isTentative reports whether err says that an address cannot be bound although an interface has it. That is so for
// the first seconds of an IPv6 address, while the system looks for duplicates.
func isTentative(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "listen" || !errors.Is(op, syscall.EADDRNOTAVAIL) {
		return false
	}
	addr, ok := op.Addr.(*net.TCPAddr)
	return ok && thisMachine().hasInterface(addr.AddrPort().Addr())
}

// listenClients listens on the client port, with TLS if k is not nil. It also returns the address
// by which others reach the port: -l, where port 0 is replaced by the one that was chosen.
func (d *daemon) listenClients(k *tls.Config) (net.Listener, string, error) {
	flag := "-listen"
	switch {
	case d.further != nil: // the search has set Listen
		flag = "-a"
	case d.Listen == "":
		flag = "-l"
	}
	l, err := listen(flag, d.listenAddr(), portPatience)
	if err != nil {
		return nil, "", err
	}
	l, served := d.withFurtherAddrs(l)
	if d.further != nil {
		d.log.Info("found this host in -a", "addr", d.Name, "listening", strings.Join(served, " "))
	}
	if len(d.leftOut) > 0 {
		d.log.Info("public addresses are not served, because a private one leads to the other hosts: "+
			"to serve all addresses, add -listen :"+boundPort(l), "public", d.leftOut)
	}
	host, port, _ := net.SplitHostPort(d.Name) // validated
	if strings.Trim(port, "0") == "" {
		port = boundPort(l)
	}
	addr := net.JoinHostPort(host, port)
	if k != nil {
		return d.listenTLS(l, k), addr, nil
	}
	return socket.DirectListener(l), addr, nil
}

// listenTLS returns a listener that does the handshake of TLS. With -tlsplain, it also accepts connections without TLS.
func (o *Config) listenTLS(l net.Listener, k *tls.Config) net.Listener {
	if o.TLSPlain {
		return socket.EitherListener(l, k)
	}
	return tls.NewListener(l, k)
}

// listenAddr returns the address on which this machine listens for clients.
func (o *Config) listenAddr() string { return cmp.Or(o.Listen, o.Name) }

// warnOfLoopback warns if l accepts connections from this machine only, although addr names a host. On Debian, the
// machine's own name resolves to 127.0.1.1. remedy is the flag to add.
func warnOfLoopback(log *slog.Logger, l net.Listener, addr, remedy string) {
	host, _, _ := net.SplitHostPort(addr) // valid: listen has accepted it
	bound := l.Addr().(*net.TCPAddr)
	if bound.IP.IsLoopback() && !isLoopback(host) {
		log.Warn("other hosts cannot connect, because this machine resolves its own name to a loopback address (see /etc/hosts): add "+
			remedy+" "+net.JoinHostPort("0.0.0.0", boundPort(l)), "name", host, "address", bound.IP)
	}
}

// isLoopback reports whether host is written as a loopback address, or as localhost.
func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback() || strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

func boundPort(l net.Listener) string {
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

// listenWeb listens on the address of the WebView. It returns nil if there is no WebView, or if
// the default address is in use.
func (d *daemon) listenWeb() (net.Listener, error) {
	addr, asked := d.WebAddr()
	if addr == "" {
		return nil, nil
	}
	patience := portPatience
	if !asked {
		patience = 0
	}
	l, err := listen("-w", addr, patience)
	if err != nil && !asked && errors.Is(err, syscall.EADDRINUSE) {
		return nil, nil
	}
	if err != nil || asked {
		return l, err
	}
	l, _ = d.withFurtherAddrs(l)
	return l, nil
}

// WebAddr returns the address of the WebView, empty if there is none, and whether -w gives it.
func (o *Config) WebAddr() (addr string, asked bool) {
	wanted, err := strconv.ParseBool(o.Web)
	if o.Web != "" && err != nil {
		return o.Web, true
	}
	if o.Web != "" && !wanted {
		return "", false
	}
	host, _, _ := net.SplitHostPort(o.listenAddr()) // validated
	return net.JoinHostPort(host, DefaultWebPort), false
}
