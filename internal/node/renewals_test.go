package node

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestRenewalsShareTurns(t *testing.T) {
	for _, c := range []struct {
		apart time.Duration
		wakes int
	}{
		{renewalInterval / 100, 2},
		{renewalInterval, 100},
	} {
		var p renewalPace
		wakes := 0
		for k := range time.Duration(100) {
			now := time.Second + k*c.apart
			pause := p.pause(now)
			assert.T(t, pause <= renewalInterval, pause)
			if pause == 0 {
				p.woken(now)
				wakes++
			}
		}
		assert.Equal(t, c.wakes, wakes, c.apart)
	}
}
