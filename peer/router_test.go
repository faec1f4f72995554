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

// After hosts had swapped their IP addresses, the name a led to B for a while. All later notes for B went to a.
func TestWrongNameDoesNotOutlastItsLink(t *testing.T) {
	b := link.Remote{ID: "B", Addr: "b:1"}
	for next, want := range map[link.Remote]string{{ID: "A", Addr: "a:1"}: "b:1", {}: "b:1", b: "a:1"} {
		r := newRouter("C", nil, nil, nil)
		r.markActive(link.Remote{ID: b.ID, Addr: "a:1"})
		r.noteDialled("a:1", b)
		r.noteDialled("a:1", next)
		assert.Equal(t, []link.Peer{{ID: b.ID, Addr: want}}, r.unregistered(), next)
	}
}
