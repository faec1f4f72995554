package main

import (
	"os"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

var bins e2e.Binaries

func TestMain(m *testing.M) { os.Exit(cluster.RunTests(m, 1, &bins)) }

// make powercuts runs more rounds, with five hosts, too.
func TestPowerCuts(t *testing.T) {
	assert.Equal(t, nil, run(bins, 3, 4, 1))
}

// Nothing is missing that a client has seen. Revs, a lock and a watch continue.
func TestPowerCutsOfDurableWrites(t *testing.T) {
	assert.Equal(t, nil, runDurable(bins, 3, 4, 1))
}
