package web

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestNoFullStopFollowsACommand(t *testing.T) {
	for text, want := range map[string]string{
		"one voter only": "One voter only.",
		"run: doozer -a 'doozer:?ca=a:1' touch /ctl/cal/1": "Run: doozer -a 'doozer:?ca=a:1' touch /ctl/cal/1",
	} {
		assert.Equal(t, want, sentence(text))
	}
}
