package upgrade

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

// Behind a thin link, an owner of release 1.6.0 asks for a relay of its second large batch. This release ignores that.
func TestEarlierOwnerAsksForARelay(t *testing.T) {
	if !cluster.HaveHosts() {
		need.Missing(t, "network namespaces")
	}
	t.Parallel()
	for _, start := range []string{"with $old 1; with $new 2 3", "with $old 1 2; with $new 3"} {
		t.Run(start, func(t *testing.T) {
			env := []string{"old=" + filepath.Dir(relays.Doozerd), "new=" + filepath.Dir(present.Doozerd), "disk=-durable"}
			c, err := cluster.New(present, cluster.Options{Hosts: 3, Flags: "-w false", Env: env, Lines: true})
			assert.Equal(t, nil, err)
			defer c.Close()
			sh(t, c, fiveWords+start+"; voting 1 2 3")
			c.SetSlowLink(1, cluster.SlowLink{Rate: 10e6})
			large := largeFiles{c: c, acked: map[string]largeFile{}}
			for range 3 {
				began := time.Now()
				assert.Equal(t, nil, large.replace(patient(t), 1, 1_000_000))
				t.Log("a write took", time.Since(began))
				assert.Equal(t, nil, large.check(patient(t), cluster.UpTo(3)))
			}
			assert.Equal(t, nil, c.Complaints())
		})
	}
}
