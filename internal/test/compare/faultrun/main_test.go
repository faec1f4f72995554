package main

import (
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) {
	if !need.SlowTestsRun() {
		return
	}
	os.Exit(cluster.RunTests(m, 2, &bins))
}

// One short run at a cluster as the manual recommends it. make chaos draws others. The ttl is the longest, for busy machines.
func TestChaos(t *testing.T) {
	t.Parallel()
	need.Programs(t, "flock", "openssl")
	c := faults.Chaos{Spec: faults.Spec{Size: 3, Storage: faults.Durable, TLS: true, Secrets: true}, Megabytes: 1, Files: 100, TTL: time.Minute}
	c.Only = []string{"a minority is frozen", "a destroyed host is replaced", "every host loses power", "the quota is filled, and", "a minority loses its volume"}
	c.Rounds, c.Out, c.More = len(c.Only), t.Output(), newKeys
	r, err := c.Run(bins, 1)
	if err != nil {
		t.Fatal(err)
	}
	assert.Equal(t, c.Rounds, len(r.Rounds))
}
