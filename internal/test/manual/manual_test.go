package manual

import (
	"fmt"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestFormats(t *testing.T) {
	assert.Equal(t, "999", Number(999))
	assert.Equal(t, "16,384", Number(16384))
	assert.Equal(t, "1,048,576", Number(1<<20))
	assert.Equal(t, "64 MiB", MiB(64<<20))
	assert.Equal(t, "7 days", Time(7*24*time.Hour))
	assert.Equal(t, "2 minutes", Time(2*time.Minute))
	assert.Equal(t, "1 second", Time(time.Second))
	assert.Equal(t, "60 seconds", Time(time.Minute))
	assert.Equal(t, "0.1 seconds", Time(100*time.Millisecond))
}

// failures counts what a test reports.
type failures struct {
	testing.TB
	n int
}

func (f *failures) Errorf(format string, args ...any) { f.n++; _ = fmt.Sprintf(format, args...) }

func TestSays(t *testing.T) {
	f := &failures{TB: t}
	Says(f, "reference.md", "What nodes report:", "# Reference What nodes report:")
	assert.Equal(t, 0, f.n)
	Says(f, "reference.md", "What nodes report:", "no such phrase")
	assert.Equal(t, 1, f.n)
}
