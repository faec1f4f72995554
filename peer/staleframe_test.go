package peer

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// A receivingStage counts the messages that it gets.
type receivingStage struct {
	stage
	messages int
}

func (s *receivingStage) receive(_ link.Remote, r codec.Received) { s.messages += len(r.Messages) }

// Links check the cluster of a frame before it waits for the loop. The node may be in the next cluster when the loop takes it.
func TestFrameOfFormerClusterIsDropped(t *testing.T) {
	encoder, err := codec.NewEncoder(codec.Link{Cluster: "LOST", From: "B", To: "A"})
	assert.Equal(t, nil, err)
	body, _, err := encoder.Append(nil, []consensus.Message{{Kind: consensus.Status, From: "B", To: "A"}})
	assert.Equal(t, nil, err)
	for later, want := range map[string]int{"LOST": 1, "NEXT": 0} {
		var waiting event
		h := &linkHandler{&nodeState{config: Config{ID: "A"}}, func(e event) { waiting = e }}
		h.cluster.Store(new("LOST"))
		h.Receive(link.Remote{ID: "B"}, body)
		h.cluster.Store(&later)
		s := new(receivingStage)
		waiting(s)
		assert.Equal(t, want, s.messages, later)
	}
}
