package main

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer"
)

// All data was deleted by mistake, and a service has registered again.
func TestBackupOfOnlyLeasedKeysKeepsTheOldOne(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /config precious", "backup DIR/backup", "del /config -1")
	c.putKey("web", "1", c.grantLease())
	output := c.mustRun("backup DIR/backup")
	assert.T(t, strings.Contains(output, "The old backup has files, and now there are none"), output)
	assert.Equal(t, "precious", strings.TrimSpace(c.mustRun("inspect DIR/backup."+c.node.Cluster()+" /config")))

	output = c.mustRun("backup DIR/backup") // a registry has only such keys, and must not keep a file at each run
	assert.T(t, !strings.Contains(output, "The old backup"), output)
}
