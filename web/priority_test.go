package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/overload"
)

// 500 browsers that loaded pages without a pause cost all sessions of the cluster.
func TestPagesWaitUnderOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 10)
		v := viewOf(t, Config{Node: tr, Writer: tr})
		waits := make(overload.Slices)
		v.slices = waits
		status := make(chan int)

		go func() { status <- get(v, "/").Code }()
		waits.Next()()
		afterBarrier := waits.Next()
		assert.Equal(t, http.StatusOK, get(v, "/livez").Code)
		assert.Equal(t, http.StatusOK, get(v, "/metrics").Code)
		afterBarrier()
		assert.Equal(t, http.StatusOK, <-status)

		go func() { status <- request(v, "PUT", "/_/files/a", "new").Code }()
		answer := waits.Next()
		body, _, _ := tr.store.Snapshot().Get("/a")
		assert.Equal(t, "new", string(body), "no later write may pass this one")
		answer()
		<-status

		ctx, leave := context.WithCancel(t.Context())
		leave()
		w := httptest.NewRecorder()
		v.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "http://127.0.0.1/", nil))
		assert.Equal(t, http.StatusServiceUnavailable, w.Code)
	})
}
