package etcd

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/internal/test/heap"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/wire"
)

// This is the test of package web, for the routes with JSON. All calls share the decoder and the encoder.
func TestMemoryOfEachRoute(t *testing.T) {
	need.Long(t)
	heap.Exactly(t, checkMemoryOfEachRoute)
}

func checkMemoryOfEachRoute(t *testing.T) {
	const (
		node       = 256 << 20
		unreserved = 4 << 20
	)
	repeat := strings.Repeat
	zeros := base64.StdEncoding.EncodeToString(make([]byte, wire.DefaultMaxValue))
	tree := etcdtest.NewLevel2Node()
	for i := range 10_000 {
		tree.Set(fmt.Sprint("/etcd/kv/k", i), "")
	}
	for _, row := range []struct {
		route, body string
		status      int
	}{
		{"kv/put", `{"key":"YQ==","value":"` + zeros + `"}`, 200},
		{"kv/range", `{"key":"YQ=="}`, 200},
		{"kv/range", `{"key":"aw==","range_end":"bA=="}`, 200},
		{"kv/deleterange", `{"key":"YQ==","prev_kv":true}`, 200},
		{"kv/txn", `{"compare":[` + repeat("{},", 900_000) + "{}]}", 400},
		{"kv/txn", `{"compare":[` + repeat("{},", 65_000) + "{}]}", 400},
		{"kv/txn", repeat(`{"success":[{"request_txn":`, 3000) + "{}" + repeat("}]}", 3000), 400},
		{"kv/txn", repeat(`{"success":[{"request_txn":`, 127) + "{}" + repeat("}]}", 127), 200},
		{"lease/grant", `{"TTL":"` + repeat("<", 2<<20) + `"}`, 400},
		{"lease/keepalive", `{"ID":1,"other":"` + zeros + zeros[:1<<20] + `"}`, 200},
		{"watch", `{"create_request":{"filters":[` + repeat("0,", 1<<20) + `{}]}}`, 400},
		{"auth/authenticate", `{"name":"` + zeros + `"}`, 400},
		{"cluster/member/add", `{"peerURLs":[` + repeat(`"",`, 900_000) + `""]}`, 501},
		{"lock/lock", `{"name":"` + repeat("<", 2<<20) + `"}`, 400},
		{"election/campaign", `{"name":"YQ==","lease":1,"value":"` + zeros + `"}`, 404},
	} {
		t.Run(row.route, func(t *testing.T) {
			s, err := New(Config{Node: tree, Logger: slog.New(slog.DiscardHandler), MaxValue: wire.DefaultMaxValue, Memory: node})
			assert.Equal(t, nil, err)
			go s.json.inner.Serve(s.json.pipe)
			defer s.json.close()
			ctx := context.WithValue(t.Context(), httpConnKey{}, httpConn{clientConn: newClientConn(nil, &s.conns)})
			r := httptest.NewRequestWithContext(ctx, "POST", "/v3/"+row.route, strings.NewReader(row.body))
			w := &httptest.ResponseRecorder{Code: http.StatusOK} // keeps no body
			taken := heap.Peak(func() { s.http.Handler.ServeHTTP(w, r) })
			a := s.service.admission
			reserved := a.answers.Largest() + memory.MessageCopies*max(a.requests.Largest(), a.decoding.Largest())
			t.Logf("%d KiB taken, %d KiB reserved", taken>>10, reserved>>10)
			assert.Equal(t, row.status, w.Code)
			assert.T(t, taken <= min(reserved+unreserved, node/4))
		})
	}
}
