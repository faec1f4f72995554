//go:build linux && !race && !msan && !asan

package socket

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestDirectWritesAreShort(t *testing.T) {
	ours, _ := pair(t)
	assert.Equal(t, maxDirectWrite, NewTryWriter(ours).Write(make([]byte, maxDirectWrite+1)))
}
