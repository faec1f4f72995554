package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
)

func TestStalledReadersHoldFewCompressors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Accept-Encoding", "gzip")
		value := strings.Repeat("x", MaxShown+1)
		answer := func() *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			send(w, r, http.StatusOK, "text/plain", []byte(value))
			return w
		}
		read := make(chan struct{})
		defer close(read)
		for range maxCompressors {
			go sendInParts(httptest.NewRecorder(), r, http.StatusOK, "text/plain", func(io.Writer) { <-read })
		}
		synctest.Wait()
		plain := answer()
		assert.Equal(t, "", plain.Header().Get("Content-Encoding"))
		assert.T(t, plain.Body.String() == value)

		read <- struct{}{}
		synctest.Wait()
		assert.Equal(t, "gzip", answer().Header().Get("Content-Encoding"))
	})
}
