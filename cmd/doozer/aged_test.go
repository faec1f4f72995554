package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
)

// A real cluster is aged and busy: most files are older than the history, and the oldest rev moves on between two steps of
// a repair. testdata/aged.txtar lets it move within a command, too.

// churn makes changes as another client does.
func (c *testCluster) churn(changes int) {
	cl := c.dial()
	for ; changes > 0; changes -= client.MaxChanges {
		txn := cl.Txn()
		for i := range min(changes, client.MaxChanges) {
			txn.Set(fmt.Sprint("/busy/", i), client.Clobber, nil)
		}
		_, err := txn.Commit(c.t.Context())
		assert.Equal(c.t, nil, err)
	}
}

// Each way back from a mistake needs a row. REV and TIME are just before the mistake, and ANCIENT is the rev of DIR/backup,
// which has left the history. PASTE is the command that the step before has suggested.
func TestEachRepairWorksOnAnAgedCluster(t *testing.T) {
	const history = 50
	for _, steps := range [][]string{
		{"put /app/port bad", "undo /app"},
		{"put /app/port bad", "log -diff /app", "undo -n /app REV", "undo /app/port REV"},
		{"put /app/port bad", "undo /app TIME"},
		{"put /app/new bad", "undo /app"},
		{"del /app/port -1", "undo /app/port"},
		{"txn 'put /app/port bad' 'del /app/host -1'", "undo /app", "undo /app", "undo /app"},
		{"import -delete /app DIR/bad", "undo /app"},
		{"cp -delete /bad /app", "undo /app"},
		{"cp -delete /bad /app", "PASTE"},
		{"import -delete /app DIR/bad", "PASTE"},
		{"mv /app /moved", "PASTE"},
		{"mv /app /moved", "mv /moved /app"},
		{"mv /app/port /app/http", "undo /app"},
		{"del -r /app", "undo /app"},
		{"del -r /app", "PASTE"},
		{"set /app/port -1", "PASTE"},
		{"put -etcd /key bad", "undo -etcd /key"},
		{"del -r /app", "undo -journal DIR/backup /app ANCIENT"},
		{"del -r /app", "restore DIR/backup /app"},
		{"put /app/new bad", "restore -delete DIR/backup /app"},
		{"put -etcd /key bad", "restore -etcd DIR/backup /key"},
		{"put /app/port bad", "export -r REV /app DIR/copy", "import /app DIR/copy"},
		{"put /app/port bad", "backup -r REV DIR/copy", "restore DIR/copy /app"},
	} {
		t.Run(strings.Join(steps, ";"), func(t *testing.T) {
			var elapsed atomic.Int64
			start := time.Now().Add(-time.Hour)
			clock := func() time.Time { return start.Add(time.Duration(elapsed.Load())) }
			c := startCluster(t, peer.Config{History: history, Time: clock}, false)
			c.churn(history)
			c.mustRun("put /app/port good", "put /app/host good", "put -etcd /key good", "put /bad/other bad", "export /bad DIR/bad", "backup DIR/backup")
			ancient := c.rev()
			c.churn(2 * history)
			good := c.state()
			names := strings.NewReplacer("REV", fmt.Sprint(c.rev()), "ANCIENT", fmt.Sprint(ancient), "TIME", start.Add(time.Second).Format(time.RFC3339))
			said := ""
			for i, step := range steps {
				elapsed.Add(int64(time.Minute))
				c.churn(1)
				if step == "PASTE" {
					c.paste(regexp.MustCompile("doozer undo .*").FindString(said))
				} else {
					said = c.mustRun(names.Replace(step))
				}
				assert.T(t, i > 0 || c.changesSince(good) != "", "this is no mistake")
			}
			assert.Equal(t, "", c.changesSince(good))
		})
	}
}

func TestDeletionPromisesNoLongerAnUndoThanItHas(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.churn(defaultHistory + 1)
	c.mustRun("export -json /busy DIR/copy", "import /app DIR/copy")
	good := c.state()
	said := c.mustRun("del -r /app")
	promise := regexp.MustCompile(`before (\d+) other changes: (.*)`).FindStringSubmatch(said)
	assert.NotEqual(t, 0, len(promise), said)
	others, _ := strconv.Atoi(promise[1])
	assert.Equal(t, defaultHistory-client.MaxChanges, others)
	c.churn(others - 1)
	c.paste(promise[2])
	assert.Equal(t, "", c.changesSince(good))
}

func TestDeletionPromisesNoNumberIfTheHistoryIsShort(t *testing.T) {
	c := startCluster(t, peer.Config{History: 50}, false)
	c.churn(100)
	said := c.mustRun("put /app/port 80", "del -r /app")
	assert.T(t, strings.Contains(said, "To get them back, while the history or a journal has them: "), said)
}
