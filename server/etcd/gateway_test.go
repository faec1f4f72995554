package etcd

import (
	"net/http"
	"net/http/httptest"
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
