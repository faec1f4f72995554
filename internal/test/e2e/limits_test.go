package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// What the limits are unless a flag says otherwise.
const (
	maxValue = 1 << 20
	maxFrame = 64 << 20
)

func testLimits(t *testing.T) {
	converse(t, []row{
		{name: "value/with the slack of a frame ✱", talk: `
			> tag=1 SET path=/a rev=0 value=1113000*x < tag=1 err=OTHER detail~"1048576"
			> REV                                     < rev=8`},
		{name: "frame/skipped and answered with its tag ✱", talk: `
			> tag=77 SET path=/a rev=0 value=2000000*x  < tag=77 err=OTHER detail~"1048576"
			> tag=-3 SET path=/a rev=0 value=31457280*x < tag=-3 err=OTHER detail~"1048576"
			> SET path=/a rev=0 value=2000000*x         < err=OTHER detail~"1048576"
			> tag=1 SET path=/a rev=0 value=fits        < tag=1 rev=9`},
		{name: "frame/skipped while others are served ✱", talk: `
			2> tag=1 WAIT path=/a rev=9
			> tag=77 SET path=/b rev=0 value=20000000*x < tag=77 err=OTHER detail~"1048576"
			> SET path=/a rev=0                         < rev=9
			2< tag=1 flags=4 rev=9 path="/a" value=""`},
		// With the other fields, the largest frame that is not illegal.
		{name: "frame/64 MiB ✱", talk: `
			> tag=5 SET path=/a rev=0 value=67108849*x < tag=5 err=OTHER detail~"1048576"
			> REV                                      < rev=8`},
		{name: "path as long as a value", talk: `> GET path=1048576*/ < rev=0 value=""`},
		{name: "-max-value", flags: []string{"-max-value", "10"}, talk: `
			> SET path=/a rev=0 value=10*x < rev=9
			> SET path=/b rev=0 value=11*x < err=OTHER detail~"the limit is 10 bytes"`},
		{name: "-max-value with a unit", flags: []string{"-max-value", "2KiB", "-max-unread", "8M"}, talk: `
			> SET path=/a rev=0 value=2048*x < rev=9
			> SET path=/b rev=0 value=2049*x < err=OTHER detail~"the limit is 2048 bytes"`},
		{name: "-max-waits", flags: []string{"-max-waits", "2"}, talk: `
			> tag=0 WAIT path=/w rev=9
			> tag=1 WAIT path=/w rev=9
			> WAIT path=/w rev=9 < err=OTHER detail~"the limit is 2"
			> REV                < rev=8`},
		{name: "-max-conns", flags: []string{"-max-conns", "2"}, talk: `
			> REV  < rev=8
			2> REV < rev=8
			3> REV < closed`},
	})
}

// testUnreadFlag leaves more unread than the flag allows, and the kernels hold
// for it, but less than is allowed without the flag.
func testUnreadFlag(t *testing.T) {
	const values = 30
	n := start(t, "-max-unread", fmt.Sprint(4<<20))
	lazy, busy := dial(t, n.Addr), dial(t, n.Addr)
	for i := range values {
		assert.Equal(t, nil, lazy.Send(fmt.Sprintf("tag=%d WAIT path=/v/%d rev=9", i, i)))
	}
	assert.Equal(t, nil, lazy.Send("tag=99 REV"))
	assert.Equal(t, "tag=99 rev=8", receive(t, lazy))
	for i := range values {
		assert.Equal(t, int64(0), ask(t, busy, "SET path=/v/%d rev=0 value=1000000*v", i).Err)
	}
	for got := 0; ; got++ {
		assert.T(t, got < values, "all that was left unread was kept")
		if _, err := lazy.RecvAnswer(); err != nil {
			break
		}
	}
}

// testSendTimeoutFlag has clients that read nothing. If the flag had no effect, the first one would be disconnected
// before the later ones.
func testSendTimeoutFlag(t *testing.T) {
	const unread = 16 // megabytes: more than the sockets hold
	patient, hasty := start(t, "-send-timeout", "3600"), start(t, "-send-timeout", "0.1")
	for _, n := range []*Node{patient, hasty} {
		assert.Equal(t, "rev=9", call(t, dial(t, n.Addr), "SET path=/a rev=0 value=1000000*v"))
	}
	first := dial(t, patient.Addr)
	for tag := range unread {
		assert.Equal(t, nil, first.Send(fmt.Sprintf("tag=%d GET path=/a", tag)))
	}
	for range 2 {
		c := dial(t, hasty.Addr)
		err := c.SetWriteDeadline(time.Now().Add(Patience))
		for err == nil {
			err = c.Send("GET path=/a")
		}
		assert.T(t, !os.IsTimeout(err), "the client stays connected")
	}
	for range unread {
		a, err := first.RecvAnswer()
		assert.Equal(t, nil, err)
		assert.Equal(t, 1000000, len(a.Value))
	}
}

func receive(t *testing.T, c *raw.Conn) string {
	t.Helper()
	got, err := c.Recv()
	assert.Equal(t, nil, err)
	return got
}

// testManyWaits has many waits outstanding at once, and all are answered.
func testManyWaits(t *testing.T) {
	const connections, each = 10, 1000
	n := start(t)
	var conns []*raw.Conn
	for range connections {
		c := dial(t, n.Addr)
		conns = append(conns, c)
		assert.Equal(t, nil, c.Send(waits(each)...))
		assert.Equal(t, "rev=8", call(t, c, "REV"))
	}
	assert.Equal(t, "rev=9", call(t, dial(t, n.Addr), "SET path=/w rev=0 value=x"))
	for _, c := range conns {
		seen := make([]bool, each)
		for range each {
			a, err := c.RecvAnswer()
			assert.Equal(t, nil, err)
			assert.Equal(t, raw.Answer{Tag: a.Tag, Flags: 4, Rev: 9, Path: "/w", Value: "x"}, a)
			assert.T(t, !seen[a.Tag], a.Tag)
			seen[a.Tag] = true
		}
	}
}

// waits are so many requests for the first change of /w, numbered from 0.
func waits(count int) []string {
	requests := make([]string, count)
	for i := range requests {
		requests[i] = fmt.Sprintf("tag=%d WAIT path=/w rev=9", i)
	}
	return requests
}

// testLargeValues sets and reads values near the limit, many at a time.
func testLargeValues(t *testing.T) {
	const values = 32
	c := dial(t, start(t).Addr)
	var sets, gets []string
	for i := range values {
		sets = append(sets, fmt.Sprintf("tag=%d SET path=/v/%d rev=0 value=%d*v", i, i, maxValue-i))
		gets = append(gets, fmt.Sprintf("tag=%d GET path=/v/%d", i, i))
	}
	sent := make(chan error, 1)
	for _, requests := range [][]string{sets, gets} {
		go func() { sent <- c.Send(requests...) }()
		for range values {
			a, err := c.RecvAnswer()
			assert.Equal(t, nil, err)
			assert.Equal(t, int64(0), a.Err)
			if a.Value != "" {
				assert.Equal(t, maxValue-int(a.Tag), len(a.Value))
			}
		}
		assert.Equal(t, nil, <-sent)
	}
}
