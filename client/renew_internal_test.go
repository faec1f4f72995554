package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

// Clients that were started at any times renew at a few common moments, and none waits for longer than the interval.
func TestClientsShareMomentsOfRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, every = 100, 3 * time.Second
		moments := map[int64]bool{}
		for k := range clients {
			<-time.After(17 * time.Millisecond)
			c := &Client{renewalPhase: func() float64 { return float64(k) / clients }}
			wait := c.untilRenewal(every)
			assert.T(t, wait > 0 && wait <= every, wait)
			moments[time.Now().Add(wait).UnixNano()%int64(every)] = true
		}
		assert.Equal(t, renewalMoments, len(moments))
	})
}
