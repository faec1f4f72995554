package daemon

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
	"github.com/ha/doozerd/web"
)

// The limits in doc/reference.md are the constants of the code. The tests of package server compare its
// unexported constants, and TestManualDefaults in cmd/doozerd compares the limits that have an option.
func TestManualLimits(t *testing.T) {
	manual.Says(t, "reference.md",
		"| value | "+manual.MiB(wire.DefaultMaxValue)+" ("+manual.Number(wire.DefaultMaxValue)+" bytes) | `-max-value`, up to "+manual.Number(server.MaxMaxValue)+" |",
		"| path, glob | "+manual.Number(store.MaxPath)+" bytes |",
		"| frame of a request that the server reads | the value limit + "+manual.Number(wire.FrameSlack)+" bytes |",
		"| frame of a request that the server skips | "+manual.MiB(wire.MaxFrame)+" ("+manual.Number(wire.MaxFrame)+" bytes) |",
		"| writes in progress at one node | "+manual.Number(peer.MaxProposals)+", and "+manual.MiB(peer.MaxProposalBytes)+" |",

		"| voters; addresses in a list of hosts | "+manual.Number(consensus.MaxVoters)+" |",
		"| members | "+manual.Number(peer.MaxMembers)+" |",
		"| observers that follow one voter | "+manual.Number(consensus.MaxFollowers)+" |",
		"until the service manager takes a message, such as that it serves | "+manual.Time(notifyTimeout)+" |",
		"| slots | "+manual.Number(peer.MaxSlots)+" |",
		"| recent writes that a member keeps for others that are behind | "+manual.MiB(consensus.DefaultRetainBytes)+" |",

		"| connections to other members; from other members | "+manual.Number(link.DefaultMaxLinks)+" each |",
		"| connections that have not yet proved that they are a member's | "+manual.Number(link.DefaultMaxHandshakes)+" |",
		"| time for that proof | "+manual.Time(link.DefaultHandshakeTimeout)+" |",
		"| time to connect, for each address of a name | "+manual.Time(link.DefaultDialTimeout)+" |",
		"| frames that wait for one connection | "+manual.Number(link.DefaultMaxQueueFrames)+", and "+manual.MiB(link.DefaultMaxQueueBytes)+" |",
		"| silence on one connection | "+manual.Time(link.DefaultSilence)+" |",

		"| connections | "+manual.Number(maxWebConns)+" |",
		"| pages and scripts that follow the tree | "+manual.Number(web.DefaultMaxStreams)+" |",

		"| addresses | "+manual.Number(client.MaxAddrs)+" |",
		"| time to connect to one address | "+manual.Time(client.DefaultDialTimeout)+" |",
		"| time to find another server after a connection is lost | "+manual.Time(client.DefaultRetryFor)+" |",

		"| other members | *n* / 8 | "+manual.Number(maxMemberFiles)+" |",
		"| the WebView, with `/livez` and `/readyz` | *n* / 8 | "+manual.Number(maxWebConns)+" |",
		"| connections that say they are a member's, until they prove it | *n* / 16 | "+manual.Number(link.DefaultMaxHandshakes)+" |",
		"that they are a member's | *n* / 16 | "+manual.Number(server.DefaultMaxUnidentified)+" |",
		"| the node itself | "+manual.Number(ownFiles)+" |",
	)
}

// The manual says when a certificate that was replaced is used, and when the log warns of one.
func TestManualCertificates(t *testing.T) {
	manual.Says(t, "run.md",
		"The node uses them within "+manual.Time(2*reloadInterval)+", or at once after SIGHUP.",
		"The log warns when less than "+manual.Time(expiryWarning)+",")
	manual.Says(t, "reference.md",
		"Every "+manual.Time(wrongSecretsLogInterval)+" at most, the log says where the last one came from",
		"The node has made no progress for "+manual.Time(stuckAfter))
}

func TestConnectionLimits(t *testing.T) {
	for _, c := range []struct {
		files int
		want  connLimits
	}{
		{10, connLimits{web: 1, unidentified: 1, handshakes: 1, clients: 1}},
		{64, connLimits{web: 8, unidentified: 4, handshakes: 4, clients: 24}},
		{1024, connLimits{web: 128, unidentified: 64, handshakes: 64, clients: 624}},
		{math.MaxInt32, connLimits{web: 8192, unidentified: 64, handshakes: 256, clients: 5000}},
	} {
		assert.Equal(t, c.want, divideFiles(c.files, 5000, false))
	}
}

func TestWarningAboutOpenFiles(t *testing.T) {
	var b bytes.Buffer
	log := slog.New(slog.NewTextHandler(&b, nil))
	connLimits{clients: 20}.warnOfFewFiles(log, 20)
	assert.Equal(t, "", b.String())
	connLimits{clients: 20}.warnOfFewFiles(log, 21)
	if !strings.Contains(b.String(), "ulimit -n") {
		t.Fatalf("no warning: %s", b.String())
	}
}
