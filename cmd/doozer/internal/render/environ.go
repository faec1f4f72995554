package render

import (
	"fmt"
	"math/bits"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/memory"
)

// environLimits are the sizes in bytes beyond which the system starts no program: of each variable, and of all together.
type environLimits struct{ each, all int }

// pointerSize is what each variable adds to the sum, besides its text.
const pointerSize = bits.UintSize / 8

// check names the variables that are too large. If only their sum is, it names the largest.
func (l environLimits) check(variables map[string]source) (problems console.Problems) {
	sum, largest, largestSize := 0, "", 0
	for name, v := range variables {
		size := len(name) + len("=") + len(v.Body) + len("\x00")
		if size > l.each {
			problems.Add(v.Path, fmt.Sprintf("no program can start with a variable of more than %s", memory.Format(int64(l.each))))
		}
		winsTie := size == largestSize && v.Path < largest // the message must be stable, or render repeats it
		if size > largestSize || winsTie {
			largest, largestSize = v.Path, size
		}
		sum += size + pointerSize
	}
	if len(problems) == 0 && sum > l.all {
		problems.Add(largest, fmt.Sprintf("it is the largest variable, and no program can start with more than %s of them", memory.Format(int64(l.all))))
	}
	return problems
}
