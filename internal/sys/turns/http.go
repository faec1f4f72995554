package turns

import (
	"bytes"
	"io"
	"net/http"
)

// smallBody is up to how many bytes a body is decoded without a turn. Renewals and locks are far smaller.
const smallBody = 32 << 10

// Body returns the body of a request for a decoder. It receives all of it first, and for a large one then waits for a
// turn. So a slow client delays nobody, and the request of one that has left is not decoded. The caller must limit the
// size of r.Body, which must not be a stream.
func (q *Queue) Body(r *http.Request) io.ReadCloser {
	body, err := io.ReadAll(r.Body)
	if err == nil && len(body) > smallBody && !q.Wait(func() bool { return r.Context().Err() != nil }) {
		err = r.Context().Err()
	}
	if err != nil {
		return io.NopCloser(failedReader{err})
	}
	return io.NopCloser(bytes.NewReader(body))
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }
