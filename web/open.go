package web

import (
	"net"
	"net/http"

	"github.com/ha/doozerd/internal/access"
)

// openTo says what everybody who reaches the address of a request can do without a secret, or "" if only this machine reaches it.
func (v *View) openTo(r *http.Request) string {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	switch level := v.auth.Anonymous(); {
	case level == access.None || certified || local == nil || local.IP.IsLoopback():
		return ""
	case level == access.Admin && v.config.Writer != nil:
		return "No secret is set: everybody who reaches this host can read and change the tree."
	}
	return "No secret is set: everybody who reaches this host can read the tree."
}
