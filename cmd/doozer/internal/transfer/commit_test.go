package transfer

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/store"
)

// A large move needs the revs of its copies, also if the answer with these revs was lost.
func TestCopyAndMoveAfterUnknownOutcome(t *testing.T) {
	for _, files := range []int{2, client.MaxChanges + 1} {
		for _, isLost := range []bool{false, true} {
			for _, row := range []struct {
				run  func(context.Context, Sides) error
				left int // in the source
			}{{Copy, files}, {Move, 0}} {
				f := startForgetful(t)
				f.drops.Store(isLost)
				assert.Equal(t, nil, f.Connect(t.Context(), func(ctx context.Context, cl *client.Client) error {
					for i := range files {
						if _, err := cl.Set(ctx, fmt.Sprint("/a/", i), client.Missing, fmt.Append(nil, i)); err != nil {
							return err
						}
					}
					return row.run(ctx, Sides{Transfer: f.Transfer, Client: cl, A: "/a", B: "/b"})
				}))
				count := func(glob string) int { return len(slices.Collect(f.Store().Snapshot().All(store.MustParseGlob(glob)))) }
				assert.Equal(t, []int{row.left, files}, []int{count("/a/*"), count("/b/*")}, isLost)
			}
		}
	}
}
