package report

import (
	"fmt"
	"html"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// comparisonRow matches a row that a [Comparison] has filled: its name, and the median, lowest and highest ratio.
var comparisonRow = regexp.MustCompile(`^\| ([^|]+) \|[^|]+\|[^|]+\| ([0-9.]+) \(([0-9.]+) to ([0-9.]+)\) \|`)

// The layout of the chart, in pixels.
const (
	chartWidth = 900
	rowHeight  = 22
	labelEnd   = 430
	axisOne    = 740 // where the ratio is 1
	decade     = 120
	keyWidth   = 150 // of an entry of the legend
)

// The colours of the bars differ also for readers who cannot tell red from green.
const (
	oursAhead   = "#56a0e0"
	theirsAhead = "#f0a030"
	undecided   = "#b0b0b0"
)

// barColour names a winner only if that store has won each round. The heading says which direction is better.
func barColour(heading, lowest, highest string) string {
	above, below := theirsAhead, oursAhead
	if strings.HasSuffix(heading, "higher is better") {
		above, below = below, above
	}
	switch {
	case chartX(lowest) > axisOne:
		return above
	case chartX(highest) < axisOne:
		return below
	}
	return undecided
}

func legend(y int) (svg string) {
	for k, key := range []struct{ colour, meaning string }{{oursAhead, "doozerd is ahead"}, {theirsAhead, "etcd is ahead"}, {undecided, "no clear winner"}} {
		x := labelEnd + k*keyWidth
		svg += fmt.Sprintf(`<path d="M%d %dh14" stroke="%s" stroke-width="14"/><text x="%d" y="%d" text-anchor="start">%s</text>`+"\n",
			x, y-4, key.colour, x+20, y, key.meaning)
	}
	return svg
}

// chartX returns the position of a ratio on the logarithmic axis.
func chartX(ratio string) float64 {
	r, _ := strconv.ParseFloat(ratio, 64) // comparisonRow has matched it
	return axisOne + decade*min(max(math.Log10(r), -2.1), 1.3)
}

// chart draws the ratios in a document as SVG, below the headings of their sections.
func chart(document string) string {
	var rows, axis strings.Builder
	y, heading, drawn := 3*rowHeight, "", ""
	for line := range strings.Lines(document) {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			heading = strings.TrimSpace(title)
		}
		row := comparisonRow.FindStringSubmatch(line)
		if row == nil || strings.Contains(heading, "ZooKeeper") || strings.HasSuffix(line, "`survey` |\n") { // no etcd, and too many rows
			continue
		}
		if heading != drawn {
			fmt.Fprintf(&rows, `<text x="%d" y="%d" font-weight="bold">%s</text>`+"\n", labelEnd, y+rowHeight/2, html.EscapeString(heading))
			y, drawn = y+rowHeight*3/2, heading
		}
		name, x := html.EscapeString(strings.ReplaceAll(row[1], "`", "")), chartX(row[2])
		fmt.Fprintf(&rows, `<text x="%d" y="%d">%s</text><text x="%d" y="%[2]d">%[5]s</text>`, labelEnd, y, name, labelEnd+50, row[2])
		fmt.Fprintf(&rows, `<path d="M%d %dH%.0f" stroke="%s" stroke-width="14"/>`, axisOne, y-4, x, barColour(heading, row[3], row[4]))
		fmt.Fprintf(&rows, `<path d="M%.0f %dH%.0f" stroke="#222" stroke-width="2"/>`+"\n", chartX(row[3]), y-4, chartX(row[4]))
		y += rowHeight
	}
	for _, tick := range []string{"0.01", "0.1", "1", "10"} {
		fmt.Fprintf(&axis, `<path d="M%.0f %dV%d" stroke="#bbb"/><text x="%.0[1]f" y="%[4]d" text-anchor="middle">%s</text>`+"\n",
			chartX(tick), rowHeight*5/2, y-rowHeight/2, 2*rowHeight, tick)
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13" text-anchor="end">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%d" y="%d">doozerd divided by etcd: median and range</text>
%s%s%s</svg>
`, chartWidth, y, labelEnd, 2*rowHeight, legend(rowHeight), &axis, &rows)
}
