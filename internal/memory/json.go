package memory

import (
	"bytes"
	"io"
	"net/http"
	"time"
)

const (
	// JSONAtOnce is how many bytes of large requests with JSON a port decodes and handles at once. With more, a node
	// that lacks CPU time would renew no sessions.
	JSONAtOnce = 2 << 20

	// handlingPatience is how long such a request keeps others waiting, for example if nobody reads its answer.
	handlingPatience = 3 * time.Second
)

// EnterWithBody receives the body of a request, and then waits for room if that is large. So a slow sender delays
// nobody. Afterwards r.Body delivers the same bytes, or only an error if they are incomplete or the client has left.
// The caller must have limited the size of r.Body.
func (g *Gate) EnterWithBody(r *http.Request) (p *Pass) {
	body, err := io.ReadAll(r.Body)
	if err == nil && len(body) > LargeMessage {
		p, err = g.Enter(r.Context(), weightOfJSON(body))
		p.OnStall(handlingPatience, p.Release)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if err != nil {
		r.Body = io.NopCloser(failedReader{err})
	}
	return p
}

// weightOfJSON returns the room for a text. An object or an element takes much more memory than its few bytes suggest.
func weightOfJSON(text []byte) int64 {
	const perObject, perElement = 32, 4
	return int64(len(text) + perObject*bytes.Count(text, []byte("{")) + perElement*bytes.Count(text, []byte(",")))
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }
