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

func TestStates(t *testing.T) {
	const page = "# Page\n\n## Some limits\n\n| waits | 16,384 |\n| links | 9 |\n\n### More\n\nA dial takes 0.5\nseconds.\n\n## Other\n\nslots: 7\n"
	for _, v := range []struct {
		keyword, value string
		failures       int
	}{
		{"waits", "16,384", 0},
		{"Dial", "0.5 seconds", 0},
		{"waits", "16", 1},
		{"waits", "384", 1},
		{"waits", "9", 1},
		{"dial", "5 seconds", 1},
		{"slots", "7", 1},
	} {
		f := &failures{TB: t}
		Text{t: f, passages: passages(cutSection(page, "some-limits"))}.States(v.keyword, v.value)
		assert.Equal(t, v.failures, f.n, v)
	}
}
