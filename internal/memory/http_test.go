package memory

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A pausingWriter stands for a scheduler that lets the handler run between the two deadlines.
type pausingWriter struct{ http.ResponseWriter }

func (w pausingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w pausingWriter) SetReadDeadline(t time.Time) error {
	err := http.NewResponseController(w.ResponseWriter).SetReadDeadline(t)
	<-time.After(100 * time.Millisecond) // a correct handler passes with any pause
	return err
}

// The first deadline ends the handler of a stalled upload, and HTTP/2 then frees the state of its writer.
func TestEvictionDoesNotOutliveItsHandler(t *testing.T) {
	evictors, failure := make(chan func(), 1), make(chan error, 1)
	upload := Evictable(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		evictors <- Evictor(r.Context())
		_, err := io.Copy(io.Discard, r.Body)
		failure <- err
	}))
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		upload.ServeHTTP(pausingWriter{w}, r)
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	body, stalled := io.Pipe()
	defer stalled.Close()
	go s.Client().Post(s.URL, "text/plain", body)
	evict := <-evictors
	evict()
	assert.NotEqual(t, nil, <-failure)
}

type deadlineCounter struct {
	httptest.ResponseRecorder
	deadlines int
}

func (w *deadlineCounter) SetWriteDeadline(time.Time) error {
	w.deadlines++
	return nil
}

func TestLateEvictionDoesNothing(t *testing.T) {
	var evict func()
	w := new(deadlineCounter)
	Evictable(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		evict = Evictor(r.Context())
		evict()
	})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	evict()
	assert.Equal(t, 1, w.deadlines)
}
