package peer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"log/slog"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// ofVersion returns body as a release with another version would send it.
func ofVersion(version byte, body []byte) []byte {
	body = bytes.Clone(body)
	body[wire.PeerOverhead-1] = version
	binary.BigEndian.PutUint32(body, crc32.Checksum(body[4:], crc32.MakeTable(crc32.Castagnoli)))
	return body
}

// told returns a node, a function that sends frames to it, and its log.
func told(t *testing.T) (n *Node, send func(from string, body []byte), log *bytes.Buffer) {
	log = new(bytes.Buffer)
	c := testConfig()
	c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n = start(t, c)
	return n, func(from string, body []byte) { n.linkHandler().Receive(link.Remote{ID: from}, body) }, log
}

func TestLostFramesAreCounted(t *testing.T) {
	n, send, _ := told(t)
	l := codec.Link{Cluster: *n.cluster.Load(), From: "B", To: n.ID()}
	skip := consensus.Message{Kind: consensus.Skip, Skip: consensus.Range{Lo: 1, Hi: 2}}
	frame := func(l codec.Link) []byte {
		m := skip
		m.From, m.To = l.From, l.To
		return frameOf(t, l, m)
	}
	good := frame(l)
	send("B", good)
	send("B", ofVersion(wire.PeerVersion+1, good))
	send("B", good[1:])
	send("B", make([]byte, wire.MaxPeerFrame+1))
	send("B", frame(codec.Link{Cluster: "OTHER", From: "B", To: n.ID()}))
	send("B", frame(codec.Link{Cluster: l.Cluster, From: "C", To: n.ID()}))
	send("B", frame(codec.Link{Cluster: l.Cluster, From: "B", To: "C"}))
	n.transport.Send(link.Peer{ID: "B", Addr: "nowhere:1"}, []byte{1})
	n.transport.Send(link.Peer{ID: "B", Addr: "nowhere:1"}, make([]byte, wire.MaxPeerFrame+1))
	assert.Equal(t, map[string]uint64{
		"version": 1, "corrupt": 1, "limit": 1, "cluster": 1, "sender": 1, "addressee": 1, "no_link": 1, "no_room": 1,
	}, n.Losses().Frames)
}

// If only some messages of a frame are dropped, each of them is counted.
func TestDroppedMessagesAreCounted(t *testing.T) {
	n, send, log := told(t)
	frame := &wire.PeerFrame{Cluster: *n.cluster.Load(), From: "B", To: n.ID(),
		Messages: []*wire.PeerMessage{{}, {Kind: 99}, {Kind: wire.PeerMessage_SKIP, Applied: consensus.MaxInstance + 1}},
		Notes:    []*wire.PeerNote{{Kind: wire.PeerNote_Kind(99).Enum()}},
	}
	body, err := wire.AppendPeerFrame(nil, frame)
	assert.Equal(t, nil, err)
	send("B", body)
	assert.Equal(t, uint64(3), n.Losses().Unknown)
	assert.Equal(t, uint64(1), n.Losses().Impossible)
	assert.Equal(t, 1, strings.Count(log.String(), "cannot be decoded"))
	frame.Cluster = codec.Unfounded // processes without a cluster send no messages of consensus
	frame.Messages, frame.Notes = []*wire.PeerMessage{{Kind: wire.PeerMessage_SKIP}}, nil
	body, err = wire.AppendPeerFrame(nil, frame)
	assert.Equal(t, nil, err)
	send("B", body)
	assert.Equal(t, uint64(2), n.Losses().Impossible)
}

// There is one line for each process, however much it sends.
func TestUndecodableSenderIsLoggedOnce(t *testing.T) {
	n, send, log := told(t)
	body := ofVersion(wire.PeerVersion+1, frameOf(t, codec.Link{Cluster: *n.cluster.Load(), From: "B", To: n.ID()}, consensus.Message{Kind: consensus.Status, From: "B", To: n.ID()}))
	for range 100 {
		send("B", body)
		send("C", body)
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	assert.Equal(t, 2, len(lines), lines)
	for k, id := range []string{"B", "C"} {
		assert.T(t, strings.Contains(lines[k], "id="+id) && strings.Contains(lines[k], "unknown version: 2, not 1"), lines[k])
	}
	for k := range 10 * maxUnregistered {
		send(fmt.Sprint("D", k), body)
	}
	assert.Equal(t, uint64(200+10*maxUnregistered), n.Losses().Frames["version"])
}

// A process of another cluster, or one that takes this process for its predecessor, will find out by itself.
func TestFramesForOthersAreNotLogged(t *testing.T) {
	n, send, log := told(t)
	for _, l := range []codec.Link{{Cluster: "OTHER", From: "B", To: n.ID()}, {Cluster: *n.cluster.Load(), From: "B", To: "C"}} {
		send("B", frameOf(t, l, consensus.Message{Kind: consensus.Status, From: l.From, To: l.To}))
	}
	assert.Equal(t, "", log.String())
}

func TestNoteForAnotherProcessIsRefused(t *testing.T) {
	c := testCore(t)
	for _, n := range []codec.Note{{Kind: codec.Report, From: "B", To: "C"}, {From: "B", To: testID}, {Kind: codec.Confirmed + 1, From: "B", To: testID}} {
		assert.T(t, !c.Take(n), n)
	}
	assert.T(t, c.Take(codec.Note{Kind: codec.Report, From: "B", To: testID}))
}

func frameOf(t *testing.T, l codec.Link, m consensus.Message) []byte {
	t.Helper()
	e, err := codec.NewEncoder(l)
	assert.Equal(t, nil, err)
	body, _, err := e.Append(nil, []consensus.Message{m})
	assert.Equal(t, nil, err)
	return body
}
