package report

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/version"
)

const table = `Measured with something.

| writes | 1 | 1 | 1 | ` + "`rates`" + ` |
| reads | 5 | ` + "`tcp`" + ` |
`

func TestTwoDigits(t *testing.T) {
	for n, want := range map[float64]string{0: "0", 0.01234: "0.012", 0.1: "0.10", 1: "1.0", 9.99: "10", 456: "460", 1234567: "1,200,000"} {
		assert.Equal(t, want, twoDigits(n))
	}
}

var writes = Comparison{What: "writes", Unit: "/s", Ours: []float64{20, 30, 80}, Theirs: []float64{10, 10, 20}}

// measureTable runs three parts for the table, of which the test gives the second. It returns the document afterwards.
func measureTable(t *testing.T, only string, tcp func(*Run) error) (string, error) {
	file := filepath.Join(t.TempDir(), "doc.md")
	assert.Equal(t, nil, os.WriteFile(file, []byte(table), 0o644))
	rates := func(r *Run) error {
		assert.Equal(t, []bool{true, false}, []bool{r.Wants("write"), r.Wants("read")})
		r.Add(Plain("more", "9"))
		r.Add(writes.Figure())
		return nil
	}
	other := func(*Run) error { return errors.New("the document has no row of this part") }
	failed := new(Run).measure([]Part{{Name: "rates", Measure: rates}, {Name: "tcp", Measure: tcp}, {Name: "other", Measure: other}}, file, only)
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	return string(text), failed
}

func measureReads(r *Run) error {
	r.Add(Plain("reads", "7"))
	return nil
}

func TestGoals(t *testing.T) {
	assert.Equal(t, []bool{true, false}, []bool{writes.AtLeast(2).Met, writes.AtMost(2).Met})
}

func TestWholeRunFillsDocument(t *testing.T) {
	text, err := measureTable(t, "", measureReads)
	assert.Equal(t, nil, err)
	changes := strings.NewReplacer("1 | 1 | 1", "30 /s | 10 /s | 3.0 (2.0 to 4.0)", "| 5 |", "| 7 |",
		"something", "doozerd "+version.Version+" and "+Machine())
	assert.Equal(t, changes.Replace(table), text)
}

func TestPartialRunRelabelsNoRow(t *testing.T) {
	besideBaseline := func(r *Run) error {
		r.PrintOnly("these figures must not get into the column of etcd")
		return measureReads(r)
	}
	for name, c := range map[string]struct {
		only string
		tcp  func(*Run) error
		want error
	}{
		"one part is chosen":    {"rates", measureReads, errPartialRun},
		"a part fails":          {"", func(*Run) error { return os.ErrClosed }, os.ErrClosed},
		"a row is not measured": {"", func(*Run) error { return nil }, ErrRows},
		"beside a baseline":     {"", besideBaseline, ErrRows},
	} {
		text, err := measureTable(t, c.only, c.tcp)
		assert.T(t, errors.Is(err, c.want), name, err)
		assert.Equal(t, table, text, name)
	}
}

// TestPerformance: every row of the document says which part makes it, and the chart is current.
func TestPerformance(t *testing.T) {
	file := filepath.Join("..", "..", "..", "..", "doc", "dev", "performance.md")
	text, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, 1, strings.Count(string(text), "\nMeasured with "))
	drawn, err := os.ReadFile(chartFile(file))
	assert.Equal(t, nil, err)
	assert.T(t, string(drawn) == chart(string(text)), "the chart does not show the figures of the tables")
	rows := regexp.MustCompile("(?m)^.*\\) \\| `(\\w+)` \\|$").FindAllStringSubmatch(string(text), -1)
	assert.T(t, len(rows) > 0 && len(rows) == strings.Count(string(text), ") |"), "a figure without its part")
	source, err := os.ReadFile(filepath.FromSlash("../../compare/figures/main.go"))
	assert.Equal(t, nil, err)
	for _, row := range rows {
		assert.T(t, strings.Contains(string(source), `{Name: "`+row[1]+`", `), row)
	}
}

func TestChartColoursByWinner(t *testing.T) {
	const rows = "| a | 2 | 1 | 2.0 (1.5 to 3.0) |\n| b | 1 | 2 | 0.50 (0.40 to 0.60) |\n| c | 2 | 1 | 2.0 (0.90 to 3.0) |\n"
	drawn := chart("## Rates: higher is better\n" + rows + "## Times: lower is better\n" + rows)
	var colours []string
	for _, bar := range regexp.MustCompile(`H\d+" stroke="(#\w+)" stroke-width="14"`).FindAllStringSubmatch(drawn, -1) {
		colours = append(colours, bar[1])
	}
	assert.Equal(t, []string{oursAhead, theirsAhead, undecided, theirsAhead, oursAhead, undecided}, colours)
}
