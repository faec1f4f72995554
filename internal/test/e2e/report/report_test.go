package report

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const table = `Measured with something.

| what | figure | goal | part |
|---|---|---|---|
| writes | 1 | ≥ 2: **not met** | ` + "`figures rates`" + ` |
| reads | 5 |  | ` + "`bench tcp`" + ` |
`

func TestUpdate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "doc.md")
	assert.Equal(t, nil, os.WriteFile(file, []byte(table), 0o644))
	assert.Equal(t, nil, Update(file, "figures rates", []Figure{{What: "more", Figure: "9"}, {What: "writes", Figure: "3", Goal: "≥ 2", Met: true}}))
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	want := strings.Replace(table, "1 | ≥ 2: **not met**", "3 | ≥ 2: met", 1)
	assert.Equal(t, strings.Replace(want, "something", Machine(), 1), string(text))
}

// A row that no program makes would stay as it is and grow old.
func TestUpdateNeedsEachRow(t *testing.T) {
	_, err := update(table, "bench tcp", []Figure{{What: "writes", Figure: "3"}})
	assert.T(t, errors.Is(err, ErrRows), err)
}

// TestPerformance: every row of the document says which program makes it.
func TestPerformance(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "doc", "dev", "performance.md"))
	assert.Equal(t, nil, err)
	assert.Equal(t, 1, strings.Count(string(text), "\nMeasured with "))
	_, rows, found := strings.Cut(string(text), "\n| what | figure | goal | part |\n|---|---|---|---|\n")
	assert.T(t, found)
	rows, _, _ = strings.Cut(rows, "\n\n")
	for row := range strings.SplitSeq(rows, "\n") {
		cells := strings.Split(row, "|")
		assert.Equal(t, 6, len(cells), row)
		program, part, _ := strings.Cut(strings.Trim(cells[4], " `"), " ")
		source, err := os.ReadFile(filepath.Join("..", map[string]string{"bench": "bench", "figures": "../compare/figures"}[program], "main.go"))
		assert.Equal(t, nil, err)
		assert.T(t, strings.Contains(string(source), `{Name: "`+part+`", `), row)
	}
}
