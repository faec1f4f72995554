package main

import (
	"os"
	"testing"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

var programs e2e.Binaries

func TestMain(m *testing.M) { os.Exit(cluster.RunTests(m, 4, &programs)) }

// One outage of each kind, without pauses. The ttl is the longest, for busy machines.
func TestApplicationsDoNotNoticeRestarts(t *testing.T) {
	t.Parallel()
	need.Programs(t, "etcdctl", "prlimit")
	if err := run(programs, options{outages: len(kinds), hosts: 3, ttl: time.Minute, out: t.Output()}); err != nil {
		t.Fatal(err)
	}
}
