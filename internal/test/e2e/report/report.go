// Package report runs the parts of a program that measures, and keeps the figures in the rows that a document has for
// them.
package report

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
)

// A Figure is the result of a measurement.
type Figure struct {
	What   string
	Figure string
	Goal   string // "" if there is none
	Met    bool

	cells string // for a document, if they differ from Figure
}

// Plain returns a figure without a goal.
func Plain(what, format string, args ...any) Figure {
	return Figure{What: what, Figure: fmt.Sprintf(format, args...)}
}

// AtMost returns a figure that must not be above the goal. The format is for both.
func AtMost[T cmp.Ordered](what string, goal, figure T, format, detail string) Figure {
	return Figure{What: what, Figure: fmt.Sprintf(format, figure) + detail, Goal: "≤ " + fmt.Sprintf(format, goal), Met: figure <= goal}
}

// AtLeast returns a figure that must not be below the goal. The format is for both.
func AtLeast[T cmp.Ordered](what string, goal, figure T, format, detail string) Figure {
	return Figure{What: what, Figure: fmt.Sprintf(format, figure) + detail, Goal: "≥ " + fmt.Sprintf(format, goal), Met: figure >= goal}
}

// Markdown returns the cells of a table: what, figure and goal.
func (f Figure) Markdown() string {
	verdict := ""
	switch {
	case f.Goal == "":
	case f.Met:
		verdict = f.Goal + ": met"
	default:
		verdict = f.Goal + ": **not met**"
	}
	return fmt.Sprintf("| %s | %s | %s |", f.What, f.Figure, verdict)
}

// Machine describes this machine.
func Machine() string {
	return fmt.Sprintf("Go %s on %s/%s, %d CPUs%s", strings.TrimPrefix(runtime.Version(), "go"), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), processor())
}

// processor returns the model of the processor, if the system tells it.
func processor() string {
	text, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(text)) {
		if key, name, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == "model name" {
			return " (" + strings.TrimSpace(name) + ")"
		}
	}
	return ""
}

// Median returns the middle one of some figures.
func Median[T cmp.Ordered](figures []T) T {
	s := slices.Sorted(slices.Values(figures))
	return s[len(s)/2]
}

// Interleave takes each measurement once per round, in turns. So what else the machine does disturbs all of them.
func Interleave(rounds int, measurements ...func() (float64, error)) ([][]float64, error) {
	series := make([][]float64, len(measurements))
	for range rounds {
		for i, measure := range measurements {
			figure, err := measure()
			if err != nil {
				return nil, err
			}
			series[i] = append(series[i], figure)
		}
	}
	return series, nil
}

// Ratio returns the median of the ratios of a to b in each round.
func Ratio(a, b []float64) float64 { return Median(ratios(a, b)) }

func ratios(a, b []float64) []float64 {
	each := make([]float64, len(a))
	for i := range a {
		each[i] = a[i] / b[i]
	}
	return each
}
