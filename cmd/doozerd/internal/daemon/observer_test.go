package daemon

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// An observer runs without a journal, also in a durable cluster.
func TestOnlyAnObserverOfAClusterWithoutDisksLogsThatDataIsInMemory(t *testing.T) {
	need.Long(t)
	t.Parallel()
	for name, isDurable := range map[string]bool{"durable": true, "in memory": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			voter, observer := durableConfig(t), durableConfig(t)
			voter.Name = unusedAddr(t)
			observer.Journal, observer.Durable, observer.Attach = "", false, []string{voter.Name}
			if !isDurable {
				voter.Journal, voter.Durable = "", false
			}
			withDaemon(t, voter, func(cl *client.Client) {
				appendTo(t, "")(cl)
				t.Run("observer", func(t *testing.T) { // so it stops before the voter
					logged, serving := watchDaemon(t, observer, "all data is in memory")
					assert.NotEqual(t, "", <-serving)
					assert.Equal(t, !isDurable, len(logged) > 0)
				})
			})
		})
	}
}
