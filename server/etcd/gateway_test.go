package etcd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestPagesOfOtherSitesAreRefused(t *testing.T) {
	handler := refusePages(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		host, origin, site string
		want               int
	}{
		{"db1.example:2379", "", "", http.StatusOK},
		{"127.0.0.1:2379", "http://127.0.0.1:2379", "same-origin", http.StatusOK},
		{"127.0.0.1:2379", "http://other.example", "cross-site", http.StatusForbidden},
		{"127.0.0.1:2379", "null", "", http.StatusForbidden},
		{"rebound.example:2379", "http://rebound.example:2379", "", http.StatusForbidden},
	} {
		r := httptest.NewRequest("POST", "http://"+c.host+"/v3/kv/deleterange", nil)
		r.Header.Set("Origin", c.origin)
		r.Header.Set("Sec-Fetch-Site", c.site)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		assert.Equal(t, c.want, w.Code, c)
	}
}

// The limit of http.MaxBytesHandler sets a header of the response, from the goroutine that reads the body.
func TestLimitOfBodyLeavesTheResponseAlone(t *testing.T) {
	const limit = 10
	handler := limitBodies(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		isRefused := errors.As(err, new(*http.MaxBytesError))
		fmt.Fprint(w, len(body), isRefused, w.Header())
	}), limit)
	server := httptest.NewServer(handler)
	defer server.Close()
	for size, want := range map[int]string{limit: "10 false map[]", limit + 1: "10 true map[]"} {
		response, err := http.Post(server.URL, "application/json", strings.NewReader(strings.Repeat(" ", size)))
		assert.Equal(t, nil, err)
		got, err := io.ReadAll(response.Body)
		response.Body.Close()
		assert.Equal(t, nil, err)
		assert.Equal(t, want, string(got))
	}
}
