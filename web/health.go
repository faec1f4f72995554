package web

import (
	"context"
	"net/http"
	"time"
)

// readyTimeout limits how long a node may take to prove that it is ready.
const readyTimeout = 2 * time.Second

// livez answers whether the process works. If not, it should be restarted. A node
// without a majority is alive.
func (v *View) livez(w http.ResponseWriter, r *http.Request) {
	sendHealth(w, r, v.config.Live())
}

// readyz answers whether clients should be sent to this node.
func (v *View) readyz(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readyTimeout)
	defer cancel()
	sendHealth(w, r, v.config.Ready(ctx))
}

func sendHealth(w http.ResponseWriter, r *http.Request, why error) {
	if why != nil {
		send(w, r, http.StatusServiceUnavailable, "text/plain; charset=utf-8", []byte(why.Error()+"\n"))
		return
	}
	send(w, r, http.StatusOK, "text/plain; charset=utf-8", []byte("ok\n"))
}
