package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// floodRows show whether renewals pass the other requests of connected clients, at each port.
func floodRows(usual fleetSpec) (rows []fleetRow) {
	etcd, ofEtcd := usual, usual
	etcd.server = "etcd"
	ofEtcd.etcdClients = true
	for _, command := range []string{"get", "list", "set"} {
		flood := func(s *fleetSite) error {
			rate, err := s.ask(command)
			return noteFlood(rate, err)
		}
		rows = append(rows,
			fleetRow{"sessions lost of 500, all " + command + " without a pause", lostSessions(flood, usual)},
			fleetRow{"sessions lost of 500 clients of etcd, all " + command + " without a pause", lostSessions(flood, ofEtcd, etcd)})
	}
	return append(rows, fleetRow{"sessions lost of 500, as many load a page of the WebView without a pause", lostSessions(floodWebView, usual)})
}

// noteFlood prints the rate, because a node that served no other request would keep all sessions, too.
func noteFlood(rate float64, err error) error {
	if err == nil {
		fmt.Printf("%.0f calls a second\n", rate)
	}
	return err
}

// floodWebView loads the page of the bound files, each browser on a connection that stays.
func floodWebView(s *fleetSite) error {
	const span = 20 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), span)
	defer cancel()
	var loaded atomic.Int64
	var browsers sync.WaitGroup
	for _, url := range slices.Repeat(fleetAddrs("https://%s:8000/service/"), s.clients)[:s.clients] {
		browsers.Go(func() {
			transport := s.web.Transport.(*http.Transport).Clone()
			transport.DisableKeepAlives = false
			defer transport.CloseIdleConnections()
			for ctx.Err() == nil {
				if loadsPage(ctx, transport, url) {
					loaded.Add(1)
				} else {
					time.Sleep(time.Second)
				}
			}
		})
	}
	browsers.Wait()
	return noteFlood(float64(loaded.Load())/span.Seconds(), nil)
}

func loadsPage(ctx context.Context, transport http.RoundTripper, url string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	resp, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK
}
