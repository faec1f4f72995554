package daemon

import (
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

func TestStatusNamesADeletedLockOrMark(t *testing.T) {
	need.Long(t)
	t.Parallel()
	for suffix, text := range map[string]string{".lock": ".lock is missing", ".disk": ".disk was deleted"} {
		t.Run(suffix, func(t *testing.T) {
			t.Parallel()
			c := durableConfig(t)
			withDaemon(t, c, func(cl *client.Client) {
				appendTo(t, "")(cl)
				assert.Equal(t, nil, os.Remove(c.Journal+suffix))
				awaitStatus(t, cl, c.Journal+text, true)
			})
		})
	}
}

func TestJournalThatWasMovedAloneAsksForItsMark(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	c.Name = withDaemon(t, c, appendTo(t, ""))
	former := c.Journal
	c.Journal = t.TempDir() + "/journal"
	assert.Equal(t, nil, os.Rename(former, c.Journal))
	text := errorOfStart(t, c)
	assert.T(t, strings.Contains(text, c.Journal+".disk is missing") && !strings.Contains(text, "several hosts"), text)

	for _, suffix := range []string{".disk", ".lock"} {
		assert.Equal(t, nil, os.Rename(former+suffix, c.Journal+suffix))
	}
	withDaemon(t, c, appendTo(t, "x"))
}
