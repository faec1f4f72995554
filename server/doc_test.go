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
	manual.Says(t, "reference.md",
		"| connections | "+manual.Number(DefaultMaxConns)+" |",
		"| requests that wait on one connection | "+manual.Number(DefaultMaxWaits)+" |",
		"| their paths | "+manual.MiB(maxPendingPaths)+" |",
		"| writes in progress on one connection | "+manual.Number(DefaultMaxWrites)+" |",
		"| answers that the client has not read | "+manual.MiB(pauseUnread)+" |",
		"| the same, in all | "+manual.MiB(DefaultMaxUnread)+" ("+manual.Number(DefaultMaxUnread)+" bytes) | `-max-unread` |",
		"| changes kept for the watches of a client that reads slowly | "+manual.MiB(DefaultMaxUnread/heldShare)+", a quarter of the limit above |",
		"| time for which a watch with a delay collects changes | "+manual.Time(maxDelay)+", and "+manual.Number(maxCollected>>10)+" KiB of changes |",
		"| time in which the client reads the state of a watch | "+manual.Time(maxStateTime)+" |",
		"| time in which the client takes no part of an answer | "+manual.Time(DefaultWriteTimeout)+" |",
		"| time until a client whose machine has vanished is noticed | "+manual.Time(keepAlive.Idle+time.Duration(keepAlive.Count)*keepAlive.Interval)+" |",
		"| old versions kept for listings in progress | "+manual.Number(maxPinned)+" |",
		"| "+manual.Time(pinIdleTimeout)+" without a read, "+manual.Time(maxPinAge)+" in all |",
		"for up to "+manual.Time(identifyTimeout)+", until they show that they are a member's |")
	manual.Says(t, "proto.md", "For the state, the client has "+manual.Time(maxStateTime)+".")
}
