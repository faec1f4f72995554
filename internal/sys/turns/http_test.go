package turns

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestBody(t *testing.T) {
	const limit = 2 * smallBody
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	read := func(ctx context.Context, q *Queue, size int) []any {
		r := httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader(strings.Repeat("x", size)))
		r.Body = http.MaxBytesReader(nil, r.Body, limit)
		body, err := io.ReadAll(q.Body(r))
		return []any{len(body), err}
	}
	givesNoTurn := &Queue{isRunning: true}
	assert.Equal(t, []any{smallBody, nil}, read(t.Context(), givesNoTurn, smallBody))
	assert.Equal(t, []any{limit, nil}, read(t.Context(), new(Queue), limit))
	assert.Equal(t, []any{0, context.Canceled}, read(gone, new(Queue), limit))
	assert.Equal(t, []any{0, &http.MaxBytesError{Limit: limit}}, read(t.Context(), new(Queue), limit+1))
}
