package access_test

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
)

// Otherwise a team could spell out the paths of others, by trying which globs are too late.
func TestOnlyVisibleChangesMakeAWatchTooLate(t *testing.T) {
	c := newCluster(t)
	token := c.grant("billing", writes("/billing"))
	from := c.set("/payroll/secret", "", "")
	c.set("/billing/own", "", "")
	for range peer.DefaultHistory {
		c.set("/other", "", "")
	}
	c.set("/billing/secret", "", "")
	for glob, isTooLate := range map[string]bool{"/*/secret": false, "/*/own": true} {
		for _, verb := range []wire.Request_Verb{wire.Request_WAIT, wire.Request_WATCH} {
			resp := c.dial(token).call(&wire.Request{Verb: &verb, Tag: new(int32(1)), Path: &glob, Rev: &from})
			assert.Equal(t, isTooLate, resp.GetErrCode() == wire.Response_TOO_LATE, verb, glob)
			assert.Equal(t, !isTooLate, resp.GetPath() == "/billing/secret", verb, glob)
		}
		lines := bufio.NewScanner(c.request(token, "GET", fmt.Sprintf("/events?rev=%d&glob=%s", from, glob)).Body)
		for lines.Scan() && !strings.HasPrefix(lines.Text(), "event:") {
		}
		assert.Equal(t, map[bool]string{true: "event: too-late", false: "event: set"}[isTooLate], lines.Text())
	}
}
