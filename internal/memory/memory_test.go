package memory

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"1": 1, "7B": 7, "2KiB": 2 << 10, "512MiB": 512 << 20, "3GiB": 3 << 30, "1TiB": 1 << 40,
		"1G": 1 << 30, "1MB": 1 << 20, "500m": 500 << 20, "2Gi": 2 << 30, "1gib": 1 << 30,
		"": 0, "0": 0, "-1": 0, "MiB": 0, "1.5GiB": 0, "1iB": 0, "1BB": 0, "1KM": 0, "1 MiB": 0, "9000000TiB": 0,
	} {
		got, err := Parse(text)
		assert.Equal(t, want, got, text)
		assert.Equal(t, want == 0, err != nil, text)
	}
}

func TestFormat(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 512 << 20: "512 MiB", 1 << 50: "1024 TiB"} {
		assert.Equal(t, want, Format(bytes))
	}
}

func TestBudget(t *testing.T) {
	b := Budget{Limit: 10}
	assert.Equal(t, []bool{true, false, true}, []bool{b.Take(6), b.Take(5), b.Take(4)})
	b.Release(5)
	assert.T(t, b.Take(5))
	assert.T(t, new(Budget).Take(1<<60))
}

func TestQuota(t *testing.T) {
	for total, want := range map[Total]int64{0: 0, 32: 4, 128: 24, 400: 160, 1000: 400} {
		assert.Equal(t, want<<20, (total << 20).Quota(), total)
	}
}
