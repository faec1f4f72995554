// Package duration reads and writes the durations in the options of both programs. It knows nothing of flags.
package duration

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour

	// maxDays is the longest time in days, which a [time.Duration] can hold.
	maxDays = 100000
)

// Parse reads seconds, days as in 30d, or what [time.ParseDuration] reads.
func Parse(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil {
		d, err = time.ParseDuration(s + "s")
	}
	if text, ok := strings.CutSuffix(s, "d"); ok {
		var days float64
		days, err = strconv.ParseFloat(text, 64)
		if err == nil && !(math.Abs(days) <= maxDays) {
			err = strconv.ErrRange
		}
		d = time.Duration(days * 24 * float64(time.Hour))
	}
	switch {
	case err != nil:
		return 0, errors.New("write a duration like 5 (seconds), 300ms, 1m30s or 1d")
	case d < 0:
		return 0, errors.New("a duration cannot be negative")
	}
	return d, nil
}

// Format returns a duration in days if possible, as in 30d.
func Format(d time.Duration) string {
	if d%day != 0 {
		return d.String()
	}
	return fmt.Sprintf("%dd", d/day)
}
