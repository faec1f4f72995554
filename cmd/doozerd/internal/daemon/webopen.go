package daemon

import (
	"net"
	"slices"
)

// logOpenPages logs that the WebView needs no secret, if other hosts can reach it at url. That is allowed, but easy to overlook.
func (d *daemon) logOpenPages(url string) {
	if d.pages != nil && d.isOpen(d.pages.Addr()) {
		d.log.Info("the WebView needs no secret: everybody who reaches it can read the tree", "web", url, "set", roVariable)
	}
}

// isOpen reports whether other hosts can read the tree at the address of the WebView without a secret and a certificate.
func (d *daemon) isOpen(addr net.Addr) bool {
	tcp, _ := addr.(*net.TCPAddr)
	needsSecret := d.ROSecret != "" && !slices.Contains(d.oldRO, "")
	return tcp != nil && !tcp.IP.IsLoopback() && !needsSecret && !d.TLSClients
}
