package memory

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
)

func TestLargeBodiesAreHandledInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(JSONAtOnce)
		send := func(ctx context.Context, body io.Reader) chan []any {
			result := make(chan []any, 1)
			go func() {
				r := httptest.NewRequestWithContext(ctx, "POST", "/", body)
				g.EnterWithBody(r) // and never leaves
				read, err := io.ReadAll(r.Body)
				result <- []any{len(read), err}
			}()
			synctest.Wait()
			return result
		}
		text := func(size int) io.Reader { return strings.NewReader(strings.Repeat("x", size)) }
		rest, sender := io.Pipe()
		leaving, leave := context.WithCancel(t.Context())

		stalled := send(t.Context(), io.MultiReader(text(JSONAtOnce), rest))
		first := send(t.Context(), text(JSONAtOnce))
		gone := send(leaving, text(JSONAtOnce))
		second := send(t.Context(), text(JSONAtOnce))
		small := send(t.Context(), text(LargeMessage))
		assert.Equal(t, []int{0, 1, 0, 0, 1}, []int{len(stalled), len(first), len(gone), len(second), len(small)})

		leave()
		assert.Equal(t, []any{0, context.Canceled}, <-gone)
		assert.Equal(t, []any{JSONAtOnce, nil}, <-second)
		sender.CloseWithError(io.ErrUnexpectedEOF)
		assert.Equal(t, []any{0, io.ErrUnexpectedEOF}, <-stalled)
	})
}
