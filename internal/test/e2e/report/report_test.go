package report

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const table = `Measured with something.

| writes | 1 | 1 | 1 | ` + "`figures rates`" + ` |
| reads | 5 | ` + "`bench tcp`" + ` |
`

func TestTwoDigits(t *testing.T) {
	for n, want := range map[float64]string{0: "0", 0.01234: "0.012", 0.1: "0.10", 1: "1.0", 9.99: "10", 456: "460", 1234567: "1,200,000"} {
		assert.Equal(t, want, twoDigits(n))
	}
}

func TestUpdate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "doc.md")
	assert.Equal(t, nil, os.WriteFile(file, []byte(table), 0o644))
	writes := Comparison{What: "writes", Unit: "/s", Ours: []float64{20, 30, 80}, Theirs: []float64{10, 10, 20}}
	assert.Equal(t, []bool{true, false}, []bool{writes.AtLeast(2).Met, writes.AtMost(2).Met})
	assert.Equal(t, nil, Update(file, "figures rates", []Figure{{What: "more", Figure: "9"}, writes.AtLeast(2)}))
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	want := strings.Replace(table, "1 | 1 | 1", "30 /s | 10 /s | 3.0 (2.0 to 4.0)", 1)
	assert.Equal(t, strings.Replace(want, "something", Machine(), 1), string(text))
}

// The figures of a baseline were written into the column of etcd.
func TestPrintOnlyKeepsOnePartOutOfTheDocument(t *testing.T) {
	file := filepath.Join(t.TempDir(), "doc.md")
	rows := "| writes | 1 | `bench first` |\n| reads | 2 | `bench second` |\n"
	assert.Equal(t, nil, os.WriteFile(file, []byte(rows), 0o644))
	first := Part{Name: "first", Measure: func(r *Run) error {
		r.PrintOnly("beside the baseline")
		r.Add(Plain("writes", "8"))
		return nil
	}}
	second := Part{Name: "second", Measure: func(r *Run) error {
		r.Add(Plain("reads", "9"))
		return nil
	}}
	assert.Equal(t, nil, new(Run).measure("bench", []Part{first, second}, file, ""))
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, strings.Replace(rows, "2", "9", 1), string(text))
}

// A row that no program makes would stay as it is and grow old.
func TestUpdateNeedsEachRow(t *testing.T) {
	_, err := update(table, "bench tcp", []Figure{{What: "writes", Figure: "3"}})
	assert.T(t, errors.Is(err, ErrRows), err)
}

// TestPerformance: every row of the document says which program makes it, and the chart is current.
func TestPerformance(t *testing.T) {
	file := filepath.Join("..", "..", "..", "..", "doc", "dev", "performance.md")
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, 1, strings.Count(string(text), "\nMeasured with "))
	drawn, err := os.ReadFile(chartFile(file))
	assert.Equal(t, nil, err)
	assert.T(t, string(drawn) == chart(string(text)), "the chart does not show the figures of the tables")
	rows := regexp.MustCompile("(?m)^.*\\) \\| `(\\w+) (\\w+)` \\|$").FindAllStringSubmatch(string(text), -1)
	assert.T(t, len(rows) > 0 && len(rows) == strings.Count(string(text), ") |"), "a figure without its part")
	for _, row := range rows {
		program, part := row[1], row[2]
		source, err := os.ReadFile(filepath.Join("..", map[string]string{"bench": "bench", "figures": "../compare/figures"}[program], "main.go"))
		assert.Equal(t, nil, err)
		assert.T(t, strings.Contains(string(source), `{Name: "`+part+`", `), row)
	}
}
