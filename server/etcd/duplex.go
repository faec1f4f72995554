package etcd

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
)

// fullDuplex lets the calls that take a stream of requests read them while they answer. With HTTP/1, the first answer would
// otherwise discard the requests that are still to come.
func fullDuplex(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !hasRequestStream(r) {
			next.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		body := &requestStream{ReadCloser: r.Body, cancel: cancel}
		r = r.WithContext(ctx)
		r.Body = body
		if r.ProtoMajor == 1 {
			_ = http.NewResponseController(w).EnableFullDuplex() // the server of package http supports it
			w = duplexWriter{w, body}
		}
		next.ServeHTTP(w, r)
	})
}

func hasRequestStream(r *http.Request) bool {
	return r.URL.Path == "/v3/watch" || r.URL.Path == "/v3/lease/keepalive"
}

// A requestStream is a body with any number of requests.
type requestStream struct {
	io.ReadCloser
	cancel   context.CancelFunc // ends the call
	hasEnded atomic.Bool
}

func (s *requestStream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	if err == io.EOF {
		s.hasEnded.Store(true)
	}
	return n, err
}

// NewDecoder returns a decoder for the requests in a body. The gateway stops reading a stream at the first error, and
// tells nobody. So the decoder ends a call that has begun, if its body or one request exceeds the limit.
func (m marshaler) NewDecoder(body io.Reader) runtime.Decoder {
	stream, ok := body.(*requestStream)
	if !ok {
		return m.briefDecoder(&objectCounter{body: body}) // no request of a stream has a list of objects
	}
	counter := &byteCounter{body: body}
	decoder := m.briefDecoder(counter)
	hasBegun := false
	return runtime.DecoderFunc(func(request any) error {
		counter.bytes = 0
		err := decoder.Decode(request)
		if errors.Is(err, errStreamedJSON) && hasBegun {
			stream.cancel()
		} else if err != nil && hasBegun {
			_, rest := io.Copy(io.Discard, stream) // only a reader notices that the client has left
			if errors.As(rest, new(*http.MaxBytesError)) {
				stream.cancel()
			}
		}
		hasBegun = true
		return err
	})
}

// A duplexWriter closes the connection after an answer that begins before the body has ended. The gateway may still read
// that body when the call is over, so the server could not read another request.
type duplexWriter struct {
	http.ResponseWriter
	body *requestStream
}

func (w duplexWriter) WriteHeader(code int) {
	w.closeIfEarly()
	w.ResponseWriter.WriteHeader(code)
}

func (w duplexWriter) Write(p []byte) (int, error) {
	w.closeIfEarly()
	return w.ResponseWriter.Write(p)
}

func (w duplexWriter) closeIfEarly() {
	if !w.body.hasEnded.Load() {
		w.Header().Set("Connection", "close")
	}
}

// Unwrap lets the gateway flush.
func (w duplexWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
