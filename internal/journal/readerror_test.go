package journal

import (
	"bytes"
	"errors"
	"io"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/bmizerany/assert"
)

func failingAfter(content []byte, err error) io.Reader {
	return io.MultiReader(bytes.NewReader(content), iotest.ErrReader(err))
}

func TestReadErrorIsNeitherDamageNorTheEnd(t *testing.T) {
	content := append(example(t), make([]byte, 100)...)
	for size := range len(content) + 1 {
		_, err := Summarize(failingAfter(content[:size], syscall.EIO))
		assert.T(t, errors.Is(err, syscall.EIO), size, err)
	}
	_, err := Summarize(failingAfter(append(content, make([]byte, maxTail)...), syscall.EIO))
	assert.T(t, errors.Is(err, syscall.EIO), "behind many zeros:", err)
}

// A decompressor knows that its file was cut. Between two records, the journal passed as a whole one with an older state.
func TestCutCompressedFileIsNeverWhole(t *testing.T) {
	content := example(t)
	for size := range len(content) + 1 {
		s, err := Summarize(failingAfter(content[:size], io.ErrUnexpectedEOF))
		assert.T(t, err == nil && s.Damage != nil, size, err)
	}
}
