package server

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/manual"
)

const protocolDoc = "../doc/proto.md"

var (
	dump     = regexp.MustCompile("(?s)```dump\n(.*?)```")
	dumpLine = regexp.MustCompile(`^([<>])((?: +[0-9a-f]{2})+)(?: {3,}|$)`)
)

// A server must respond with the bytes that the document shows.
func TestProtocolDocument(t *testing.T) {
	text, err := os.ReadFile(protocolDoc)
	assert.Equal(t, nil, err)
	rig := newRig(t)
	for i := range 8 {
		rig.node.set(fmt.Sprintf("/ctl/%d", i), "")
	}
	client := rig.dial()
	dumps := dump.FindAllStringSubmatch(string(text), -1)
	assert.Equal(t, 5, len(dumps))
	for _, d := range dumps {
		for line := range strings.Lines(d[1]) {
			client.runDumpLine(strings.TrimRight(line, "\n"))
		}
	}
}

// runDumpLine sends or expects the bytes of one line.
func (c *testClient) runDumpLine(line string) {
	c.t.Helper()
	part := dumpLine.FindStringSubmatch(line)
	if part == nil {
		c.t.Fatal("not a line of a dump:", line)
	}
	want := bin(c.t, part[2])
	if part[1] == ">" {
		c.sendBytes(want)
		return
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.nc, got); err != nil || string(want) != string(got) {
		c.t.Fatalf("% x (%v) instead of %s", got, err, line)
	}
}

// The limits in the manual are those of the code. Package daemon tests the rest of that page.
func TestManualLimits(t *testing.T) {
	doc := manual.Section(t, "reference.md#limits")
	doc.States("-max-conns", manual.Number(DefaultMaxConns))
	doc.States("-max-waits", manual.Number(DefaultMaxWaits), manual.MiB(maxPendingPaths))
	doc.States("-max-unread", manual.MiB(pauseUnread), manual.MiB(DefaultMaxUnread))
	doc.States("state", manual.Time(maxStateTime))
	doc.States("-send-timeout", manual.Time(DefaultWriteTimeout))
	doc.States("keepalive", manual.Time(keepAlive.Idle+time.Duration(keepAlive.Count)*keepAlive.Interval))
	doc.States("time for a listing", manual.Time(pinIdleTimeout), manual.Time(maxPinAge))
	manual.Section(t, "proto.md#watch").States("state", manual.Time(maxStateTime))
}
