package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Comparison has the results of two systems that were measured in turns, one for each round.
type Comparison struct {
	What, Unit   string
	Ours, Theirs []float64
}

// Figure returns both medians, and the spread of the ratios.
func (c Comparison) Figure() Figure {
	ours, theirs, ratio := withUnit(Median(c.Ours), c.Unit), withUnit(Median(c.Theirs), c.Unit), Spread(ratios(c.Ours, c.Theirs), "")
	return Figure{What: c.What, Figure: fmt.Sprintf("%s: %s against %s", ratio, ours, theirs), cells: ours + " | " + theirs + " | " + ratio}
}

// AtLeast returns the figure with a floor for the ratio. 0 is none.
func (c Comparison) AtLeast(goal float64) Figure {
	f := c.Figure()
	if goal > 0 {
		f.Goal, f.Met = fmt.Sprint("≥ ", goal), Ratio(c.Ours, c.Theirs) >= goal
	}
	return f
}

// AtMost returns the figure with a ceiling for the ratio. 0 is none.
func (c Comparison) AtMost(goal float64) Figure {
	f := c.Figure()
	if goal > 0 {
		f.Goal, f.Met = fmt.Sprint("≤ ", goal), Ratio(c.Ours, c.Theirs) <= goal
	}
	return f
}

// EachAtMost gives f a goal that the result of each round must meet.
func (f Figure) EachAtMost(goal float64, unit string, results []float64) Figure {
	f.Goal, f.Met = "each ≤ "+withUnit(goal, unit), slices.Max(results) <= goal
	return f
}

// MedianAtMost gives f a goal that the median of the results must meet.
func (f Figure) MedianAtMost(goal float64, unit string, results []float64) Figure {
	f.Goal, f.Met = "≤ "+withUnit(goal, unit), Median(results) <= goal
	return f
}

// Spread returns the median of some results, and their range.
func Spread(results []float64, unit string) string {
	return fmt.Sprintf("%s (%s to %s)", withUnit(Median(results), unit), twoDigits(slices.Min(results)), twoDigits(slices.Max(results)))
}

func withUnit(n float64, unit string) string { return strings.TrimSpace(twoDigits(n) + " " + unit) }

// twoDigits rounds to two significant digits, because no measurement repeats more exactly.
func twoDigits(n float64) string {
	n, _ = strconv.ParseFloat(fmt.Sprintf("%.1e", n), 64)
	if n <= 0 {
		return fmt.Sprint(n)
	}
	text := strconv.FormatFloat(n, 'f', max(0, 1-int(math.Floor(math.Log10(n)+1e-9))), 64)
	for at := len(text) - 3; n >= 1000 && at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
