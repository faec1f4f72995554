package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/internal/duration"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// Limits of the values of flags.
const (
	maxHist    = store.MaxHistory
	maxCount   = math.MaxInt32 // of all counts
	maxSeconds = 1e9           // about thirty years
)

// repeated is the value of a flag that may be given several times, or once with commas.
type repeated []string

func (r *repeated) String() string { return strings.Join(*r, " ") }

// Set adds one value or several, without the blanks around them.
func (r *repeated) Set(s string) error {
	for value := range strings.SplitSeq(s, ",") {
		*r = append(*r, strings.TrimSpace(value))
	}
	return nil
}

// checked is the value of a flag that refuses some texts.
type checked[T any] struct {
	value  *T
	parse  func(text string) (T, error)
	format func(T) string
}

func (c checked[T]) String() string {
	if c.value == nil {
		return "" // package flag calls it for the zero value
	}
	return c.format(*c.value)
}

// Set changes the value unless the text is refused.
func (c checked[T]) Set(text string) error {
	value, err := c.parse(text)
	if err == nil {
		*c.value = value
	}
	return err
}

// secondsVar defines a flag in seconds, with fractions.
func secondsVar(f *flag.FlagSet, d *time.Duration, name string, help string) {
	parse := func(text string) (time.Duration, error) {
		n, err := strconv.ParseFloat(text, 64)
		d := time.Duration(n * float64(time.Second))
		if err != nil || !(n <= maxSeconds) || d <= 0 {
			return 0, fmt.Errorf("must be seconds, more than 0 and at most %.0f", maxSeconds)
		}
		return d, nil
	}
	format := func(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }
	f.Var(checked[time.Duration]{d, parse, format}, name, help)
}

// ageVar defines a flag that takes a positive duration, also in days. It has no default.
func ageVar(f *flag.FlagSet, age *time.Duration, name, help string) {
	parse := func(text string) (time.Duration, error) {
		d, err := duration.Parse(text)
		if err == nil && d == 0 {
			err = errors.New("must be more than 0")
		}
		if _, notNumber := strconv.ParseFloat(text, 64); err == nil && notNumber == nil { // 30 seconds would delete 30 days
			err = fmt.Errorf("give a unit, such as %sd for days", text)
		}
		return d, err
	}
	format := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return duration.Format(d)
	}
	f.Var(checked[time.Duration]{age, parse, format}, name, help)
}

// countVar defines a flag that takes a number from 1 to most.
func countVar(f *flag.FlagSet, n *int, name string, most int, help string) {
	parse := func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > most {
			return 0, fmt.Errorf("must be a number from 1 to %d", most)
		}
		return n, nil
	}
	f.Var(checked[int]{n, parse, strconv.Itoa}, name, help)
}

// bytesVar is countVar for a number of bytes, which may have a unit.
func bytesVar(f *flag.FlagSet, n *int, name string, most int, help string) {
	parse := func(text string) (int, error) {
		n, err := memory.Parse(text)
		if err != nil || n > int64(most) {
			return 0, fmt.Errorf("must be a number from 1 to %d, or a size in that range, such as 2MiB", most)
		}
		return int(n), nil
	}
	f.Var(checked[int]{n, parse, strconv.Itoa}, name, help)
}

// sizeVar defines a flag that takes a number of bytes, with or without a unit. It has no default.
func sizeVar(f *flag.FlagSet, size *int64, name, help string) {
	format := func(n int64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatInt(n, 10)
	}
	f.Var(checked[int64]{size, memory.Parse, format}, name, help)
}

// choiceVar defines a flag that takes one of the words. The first one is the default.
func choiceVar(f *flag.FlagSet, word *string, name, help string, words ...string) {
	*word = words[0]
	parse := func(text string) (string, error) {
		if !slices.Contains(words, text) {
			return "", fmt.Errorf("must be %s", strings.Join(words, " or "))
		}
		return text, nil
	}
	f.Var(checked[string]{word, parse, strings.Clone}, name, help)
}
