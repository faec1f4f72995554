package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A row is a kind of fault.
type row struct {
	plan
	inRow    int // rounds without a pause, of which this was the last
	journals string
}

func (r row) String() string {
	fault := r.plan.String()
	if r.inRow > 1 {
		fault = fmt.Sprintf("several faults without a pause, %d hosts", r.of)
	}
	return fault + " | " + r.journals
}

// A table has the times without writes for each kind of fault.
type table struct {
	times map[string][]time.Duration
}

func (t *table) add(r row, gap time.Duration) {
	if t.times == nil {
		t.times = map[string][]time.Duration{}
	}
	t.times[r.String()] = append(t.times[r.String()], gap)
}

func (t *table) String() string {
	var out strings.Builder
	fmt.Fprintln(&out, "| fault | journals | times | longest time without a write | mean |\n|---|---|---|---|---|")
	var rows []string
	for r := range t.times {
		rows = append(rows, r)
	}
	slices.SortFunc(rows, cmp.Compare)
	for _, r := range rows {
		times, sum := t.times[r], time.Duration(0)
		for _, d := range times {
			sum += d
		}
		fmt.Fprintf(&out, "| %s | %d | %.1f s | %.1f s |\n", r, len(times), slices.Max(times).Seconds(), (sum / time.Duration(len(times))).Seconds())
	}
	return out.String()
}
