package daemon

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// An observer runs without a journal, also in a durable cluster.
func TestObserverOfADurableClusterDoesNotLogThatDataIsInMemory(t *testing.T) {
	need.Long(t)
	t.Parallel()
	voter := durableConfig(t)
	voter.Name = unusedAddr(t)
	withDaemon(t, voter, func(cl *client.Client) {
		appendTo(t, "")(cl)
		for name, attach := range map[string][]string{"observer": {voter.Name}, "alone": nil} {
			t.Run(name, func(t *testing.T) { // so the node stops before the voter
				c := durableConfig(t)
				c.Journal, c.Durable, c.Attach = "", false, attach
				logged, serving := watchDaemon(t, c, "all data is in memory")
				assert.NotEqual(t, "", <-serving)
				assert.Equal(t, attach == nil, len(logged) > 0)
			})
		}
	})
}
