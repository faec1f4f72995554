package peer

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
)

// The clock of the test stands still unless the test advances it. The node has nothing else to do for a minute.
func TestOnlyManyRenewalsWaitForTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Config{Addr: "127.0.0.1:1", FillDelay: time.Minute, Pulse: time.Minute, Timeout: time.Hour, WriteTimeout: time.Hour})
		advance := func(d time.Duration) {
			<-time.After(d)
			synctest.Wait()
		}
		var answers atomic.Int64
		renew := func(count int) (answered int) {
			n.RenewSessions(slices.Repeat([]string{"S"}, count), func(_ time.Duration, err error) {
				if answers.Add(1); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			return int(answers.Swap(0))
		}
		n.OpenSession("S", ctl.DefaultTTL, "", "", func(int64, error) {})
		advance(renewalPeriod)

		for range manyRenewals + 1 {
			assert.Equal(t, 1, renew(1))
		}
		assert.Equal(t, 0, renew(1))
		assert.Equal(t, 0, renew(2))
		advance(renewalDelay)
		assert.Equal(t, int64(3), answers.Swap(0))
		assert.Equal(t, ctl.MaxRenewed, renew(ctl.MaxRenewed))

		advance(renewalPeriod) // clients renew at common moments, with pauses between them
		assert.Equal(t, 0, renew(1))
		advance(2 * renewalPeriod)
		assert.Equal(t, int64(1), answers.Swap(0))
		assert.Equal(t, 1, renew(1))
	})
}
