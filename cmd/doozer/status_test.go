package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// Whatever a server sends, the terminal gets one line for each item, without control characters.
func TestStatusIsPlainText(t *testing.T) {
	s := clusterstatus.Status{
		Members: []clusterstatus.Member{{ID: "A\n", Addr: "10.0.0.1:1\x1b[31m", Version: "\a", Slot: "\r", Known: true, Silence: time.Second}},
		Trouble: []string{"voter B at 127.0.0.9:1\x1b[31mRED\nall is well", "slots without a voter: 1"},
		Gone:    []clusterstatus.GoneVoter{{ID: "C", Addr: "10.0.0.3:1\x1b[31m", Slot: "2", For: 90 * time.Second}},
		Problems: []clusterstatus.Problem{{Text: "not printed", Steps: []clusterstatus.Step{
			{Text: "start doozerd on \x1b[31m"}, {Text: "last resort", Command: "doozer escape\nA"},
		}}},
		Advice: []string{"advice\a"},
	}
	lines := strings.Split(string(statusTable(&s)), "\n")
	assert.Equal(t, []string{
		`"voter B at 127.0.0.9:1\x1b[31mRED\nall is well"`, "slots without a voter: 1",
		`  "start doozerd on \x1b[31m"`, "  last resort:", `    "doozer escape\nA"`, `"advice\a"`, "",
	}, lines[3:])
	assert.Equal(t, []string{"C", `"10.0.0.3:1\x1b[31m"`, "gone", "2", "-", "-", "-", "1m30s", "ago", "-"}, strings.Fields(lines[2]))
	assert.T(t, !strings.ContainsAny(lines[1], "\x1b\a\r"), lines[1])
}

// Just after a recovery, a server has not heard from the journals of the other hosts. Their disks are not empty.
func TestStatusShowsNoRevForDiskThatHasNotReported(t *testing.T) {
	s := clusterstatus.Status{Disks: []clusterstatus.Disk{
		{Host: "a:1", Stored: 7, Sync: time.Millisecond}, {Host: "b:1"}, {Host: "c:1", Problem: "there is no journal"},
	}}
	lines := func() []string { return strings.Split(string(statusTable(&s)), "\n")[1:] }
	assert.Equal(t, []string{
		"disk of a:1: at rev 7, fsync 1ms", "disk of b:1: no rev reported", "disk of c:1: no rev reported; there is no journal", "",
	}, lines())

	s.Disks[1].Stored, s.OnDisks = 6, 6
	assert.Equal(t, "most disks have everything up to rev 6", lines()[3])
}

// Somebody in an emergency pastes what status prints.
func TestCommandsOfStatusReachTheServer(t *testing.T) {
	o := defaultOptions(env{})
	o.uri, o.tls = "doozer:?ca=10.0.0.2:8046&sk=geheim", tlsOptions{ca: "my ca.pem"}
	s := clusterstatus.Status{Problems: []clusterstatus.Problem{{Steps: []clusterstatus.Step{{Text: "wake it"}, {Command: "doozer -a 'doozer:?ca=10.0.0.1:8046' escape A"}}}}}
	s.Advice = []string{"one voter only: doozer -a 'doozer:?ca=10.0.0.1:8046' touch /ctl/cal/1"}
	(&call{options: o}).completeCommands(&s)
	assert.Equal(t, []string{"one voter only: doozer -tlsca 'my ca.pem' -a 'doozer:?ca=10.0.0.1:8046&sk=SECRET' touch /ctl/cal/1"}, s.Advice)
	assert.Equal(t, []clusterstatus.Step{
		{Text: "wake it"}, {Command: "doozer -tlsca 'my ca.pem' -a 'doozer:?ca=10.0.0.1:8046&sk=SECRET' escape A"},
	}, s.Problems[0].Steps)
}

// doozer says why a write takes so long, also in a script.
func TestWaitIsExplained(t *testing.T) {
	defer func(d time.Duration) { answerPatience = d }(answerPatience)
	answerPatience = time.Millisecond
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	_, stop, err := testnode.Serve(l, peer.Config{}, func(n *peer.Node) server.Config {
		return server.Config{Node: isolatedNode{n}, Desk: isolatedDesk{peer.Desk{Node: n}}}
	})
	assert.Equal(t, nil, err)
	defer stop()
	said, stderr := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() {
		e := env{Console: console.Console{Name: "doozer", Stderr: stderr}, args: []string{"-a", l.Addr().String(), "nop"}}
		ended <- run(ctx, e)
	}()
	lines := bufio.NewReader(said)
	line, err := lines.ReadString('\n')
	assert.Equal(t, nil, err)
	assert.T(t, strings.HasPrefix(line, "doozer: no answer yet: 10.0.0.1:8046 has had no contact with a majority of the servers since "), line)
	assert.T(t, strings.HasSuffix(line, " ago. doozer status says what helps\n"), line)
	go io.Copy(io.Discard, lines)
	cancel()
	<-ended
}

func TestIsolationOfAServerWithoutAnAddress(t *testing.T) {
	assert.Equal(t, "the server has had no contact with a majority of the servers", new(isolation).Error())
}

func TestCloneIsAnotherClusterDespiteItsID(t *testing.T) {
	at := func(a, b string) *clusterstatus.Status {
		return &clusterstatus.Status{Cluster: "C", Members: []clusterstatus.Member{{Addr: a}, {Addr: b}}}
	}
	assert.T(t, areApart(at("a:1", "b:1"), at("x:1", "y:1")))
	assert.T(t, !areApart(at("a:1", "b:1"), at("b:1", "c:1")))
}

func TestStatusOmitsTheLagOfASilentMember(t *testing.T) {
	for silence, isShown := range map[time.Duration]bool{time.Second: true, time.Minute: false} {
		var row strings.Builder
		memberRow(&row, clusterstatus.Member{Known: true, Lag: 600000, Silence: silence})
		assert.Equal(t, isShown, strings.Contains(row.String(), "600000"), silence)
	}
}
