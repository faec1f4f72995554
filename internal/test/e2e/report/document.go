package report

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/ha/doozerd/internal/version"
)

// ErrRows reports a row of a document for which there is no new figure.
var ErrRows = errors.New("nothing was measured for a row")

// label begins the line of a document that names the release and the machine.
const label = "Measured with "

// A document is a page with figures, line by line. A row has the name of a figure first, and its part last.
type document []string

func readDocument(file string) (document, error) {
	text, err := os.ReadFile(file)
	return strings.Split(string(text), "\n"), err
}

// rows returns the line of each figure of a part, by name.
func (d document) rows(part string) map[string]int {
	rows := map[string]int{}
	for k, line := range d {
		if strings.HasPrefix(line, "| ") && strings.HasSuffix(line, " | `"+part+"` |") {
			name, _, _ := strings.Cut(line[len("| "):], " | ")
			rows[name] = k
		}
	}
	return rows
}

// fill replaces the rows of a part. Each row needs a figure, and figures without a row are left out.
func (d document) fill(part string, figures map[string]Figure) error {
	for name, k := range d.rows(part) {
		f, ok := figures[name]
		if !ok {
			return fmt.Errorf("%w: %s", ErrRows, name)
		}
		d[k] = fmt.Sprintf("| %s | %s | `%s` |", name, cmp.Or(f.cells, f.Figure), part)
	}
	return nil
}

// save writes the document with the label of this run, and draws the chart beside it again.
func (d document) save(file string) error {
	for k, line := range d {
		if strings.HasPrefix(line, label) {
			d[k] = label + "doozerd " + version.Version + " and " + Machine() + "."
		}
	}
	text := strings.Join(d, "\n")
	return errors.Join(os.WriteFile(file, []byte(text), 0o644), os.WriteFile(chartFile(file), []byte(chart(text)), 0o644))
}

func chartFile(document string) string { return strings.TrimSuffix(document, ".md") + ".svg" }
