package render

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"
)

// The user loses a part of its rights before each request in turn.
func TestVariablesAreCompleteOrRefusedWhileRightsShrink(t *testing.T) {
	g := newRig(t)
	g.set("/s/A")
	g.set("/s/tick")
	refusals := 0
	for n := int64(1); ; n++ {
		g.grant("/s")
		var isOver atomic.Bool
		shrinksAt, shrunk := g.requests.Load()+n, make(chan struct{})
		g.beforeRequest.Store(new(func(number int64) {
			if number == shrinksAt && !isOver.Swap(true) {
				defer close(shrunk)
				g.grant("/other")
			}
		}))
		environ, err := Layers{"/s"}.Environ(t.Context(), g.team)
		if err == nil {
			assert.Equal(t, []string{"A=", "tick="}, environ, n)
		} else if strings.Contains(err.Error(), "this client sees") {
			refusals++
		}
		if !isOver.Swap(true) { // there are fewer than n requests
			break
		}
		<-shrunk
	}
	assert.T(t, refusals > 0)
}
