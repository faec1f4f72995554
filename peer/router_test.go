package peer

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/flow"
	"github.com/ha/doozerd/peer/link"
)

// twoConnections records the contents of each frame from A to B.
type twoConnections struct {
	t      *testing.T
	frames []string
}

func (*twoConnections) Want([]link.Peer)                    {}
func (c *twoConnections) Send(_ link.Peer, body []byte)     { c.record("main", body) }
func (c *twoConnections) SendBulk(_ link.Peer, body []byte) { c.record("bulk", body) }

func (c *twoConnections) record(frame string, body []byte) {
	r, err := codec.Decode(body, codec.Link{Cluster: "C", From: "A", To: "B"})
	assert.Equal(c.t, nil, err)
	for _, m := range r.Messages {
		frame += fmt.Sprint(" ", m.Kind)
	}
	c.frames = append(c.frames, frame)
}

func TestDataTakesTheBulkConnection(t *testing.T) {
	var cluster atomic.Pointer[string]
	cluster.Store(new("C"))
	links := &twoConnections{t: t}
	r := newRouter("A", &cluster, links, slog.New(slog.DiscardHandler))
	r.setAddr(link.Remote{ID: "B", Addr: "b:1"})
	status := consensus.Message{Kind: consensus.Status, From: "A", To: "B"}
	offer := consensus.Message{Kind: consensus.Offer, From: "A", To: "B"}
	offer.Batch = consensus.Batch{Proposer: "A", Seq: 1, Mutations: [][]byte{make([]byte, memory.LargeMessage)}}
	r.send([]consensus.Message{status, status, offer, offer, status})
	// The count of the parts of a snapshot is small, but it would look like a loss if it overtook them.
	r.note(codec.Note{Kind: codec.PartOf, From: "A", To: "B", Sequence: flow.Sequence{Attempt: 1}})
	assert.Equal(t, []string{"main Status Status", "bulk Offer", "bulk Offer", "main Status", "bulk"}, links.frames)
}
