package daemon

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
)

// The alerts read these metrics.
func TestEtcdTrafficCountsInTheMetrics(t *testing.T) {
	c := Defaults()
	c.Name, c.Web, c.Etcd = "127.0.0.1:0", unusedAddr(t), "127.0.0.1:0"
	browser := &http.Client{Transport: new(http.Transport)}
	defer browser.CloseIdleConnections()
	fetch := func(method, url, body string) string {
		req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		assert.Equal(t, nil, err)
		resp, err := browser.Do(req)
		assert.Equal(t, nil, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		assert.Equal(t, []any{nil, http.StatusOK}, []any{err, resp.StatusCode}, string(text))
		return string(text)
	}
	withDaemon(t, c, func(cl *client.Client) {
		url, err := cl.Wait(t.Context(), "/ctl/node/*/etcd", 1)
		assert.Equal(t, nil, err)
		fetch("POST", string(url.Body)+"/v3/kv/put", `{"key":"aw=="}`)
		fetch("POST", string(url.Body)+"/v3/kv/range", `{"key":"aw=="}`)
		metrics := fetch("GET", "http://"+c.Web+"/metrics", "")
		for _, want := range []string{
			`requests_total{verb="etcd.Put"} 1`, `requests_total{verb="etcd.Txn"} 0`, `proposals_total{outcome="applied"} 1`,
			"write_seconds_count 1", "barrier_seconds_count 1", "connections 2",
		} {
			assert.T(t, strings.Contains(metrics, "\ndoozerd_"+want+"\n"), want)
		}

		foreign, err := http.NewRequestWithContext(t.Context(), "POST", string(url.Body)+"/v3beta/kv/put", nil)
		assert.Equal(t, nil, err)
		foreign.Header.Set("Origin", "http://other.example")
		resp, err := browser.Do(foreign)
		assert.Equal(t, nil, err)
		defer resp.Body.Close()
		assert.Equal(t, http.StatusForbidden, resp.StatusCode)
	})
}

var lastHost atomic.Int32

// unusedAddr returns an address on a host that no other test uses, so the port stays free.
func unusedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.48.%d:0", 1+lastHost.Add(1)%250))
	if err != nil { // macOS has only one loopback address
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	assert.Equal(t, nil, err)
	defer l.Close()
	return l.Addr().String()
}
