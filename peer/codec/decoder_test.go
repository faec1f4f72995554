package codec

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
)

func TestDecoderReusesMessages(t *testing.T) {
	m := consensus.Message{Kind: consensus.Status, From: testLink.From, To: testLink.To, Applied: 1, Sent: 2, Echo: 3, Held: 4, RoundTrip: 5}
	body := encode(t, testLink, m)
	var d Decoder
	assert.Equal(t, nil, d.Decode(body, testLink))
	memory := &d.Messages[0]
	d.Reset()
	assert.Equal(t, nil, d.Decode(body, testLink))
	assert.Equal(t, Received{Messages: []consensus.Message{m}}, d.Received)
	assert.T(t, memory == &d.Messages[0])
}

// A caller of Received.Decode may keep notes.
func TestNotesOutliveTheNextFrame(t *testing.T) {
	note := func(renewals ...Renewal) Note {
		return Note{Kind: Renewed, From: testLink.From, To: testLink.To, Renewals: renewals}
	}
	first, second := note(slices.Repeat([]Renewal{{Number: 1, Left: time.Second}}, 3)...), note(Renewal{Number: 2, Ended: true})

	var r Received
	assert.Equal(t, nil, r.Decode(encodeNote(t, first), testLink))
	kept := r.Notes
	assert.Equal(t, nil, r.Decode(encodeNote(t, second), testLink))
	assert.Equal(t, []Note{first}, kept)
}
