package web

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
)

// This file answers while the node looks for its cluster, and has no tree to show.

const lookingForCluster = "the node is looking for its cluster"

// refreshInterval is how often a browser loads the page of such a node again.
const refreshInterval = 2 * time.Second

// Looking answers before there is a view: /livez succeeds, and all other requests get a 503.
func Looking(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/livez":
		sendHealth(w, r, nil)
	case "/events":
		retryLater(w, r, lookingForCluster)
	default:
		refreshPage(w, r)
		serviceUnavailable(w, r, lookingForCluster)
	}
}

func refreshPage(w http.ResponseWriter, r *http.Request) {
	if isPage(r) {
		w.Header().Set("Refresh", strconv.Itoa(int(refreshInterval.Seconds())))
	}
}

// Waiting returns the handler for the time until the node has joined. It is like [Looking], but a browser gets a page that
// says what the node waits for.
func (v *View) Waiting() http.Handler {
	pages := http.NewServeMux()
	pages.HandleFunc("GET /_/a/{hash}/{name}", v.assets.serve)
	pages.HandleFunc("/", v.waitingPage)
	forBrowsers := withHeaders(v.auth.checkHost(pages))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isForPrograms := slices.Contains([]string{"/livez", "/readyz", "/metrics", "/events"}, r.URL.Path)
		if isPage(r) && !isForPrograms || strings.HasPrefix(r.URL.Path, "/_/a/") {
			forBrowsers.ServeHTTP(w, r)
			return
		}
		Looking(w, r)
	})
}

// A waitingData is the data of that page.
type waitingData struct {
	Name, Addr, Hash string
	Root             string // see rootFrom

	MayRead  bool
	Problems []clusterstatus.Problem // as doozer status names them; only if MayRead
}

func (v *View) waitingPage(w http.ResponseWriter, r *http.Request) {
	data := waitingData{Name: v.config.Name, Addr: v.config.Addr, Hash: v.assets.hash, Root: rootFrom(r)}
	caller := v.auth.callerOf(r)
	if hasSignoutCookie(r) {
		caller = v.auth.Caller(r.RemoteAddr)
	}
	data.MayRead = caller.Rights().ReadsAny()
	if data.MayRead {
		data.Problems = problemsOf(v.config.Members.Status())
	}
	refreshPage(w, r)
	v.render(w, r, http.StatusServiceUnavailable, "waiting", data, nil)
}
