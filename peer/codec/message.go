package codec

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/wire"
)

// Errors of a well-formed frame that does not belong on its link. The frame is dropped, like one that
// wire.DecodePeerFrame refuses.
var (
	// ErrCluster reports a frame of another cluster.
	ErrCluster = errors.New("frame of another cluster")
	// ErrAddressee reports a frame or message for another member: for a predecessor at this address, or for one
	// that the sender takes this one for.
	ErrAddressee = errors.New("meant for another member")
	// ErrSender reports a frame or message from another member than the one that proved its identity on the
	// link.
	ErrSender = errors.New("from another member")
)

// ErrImpossible reports a message that no correct engine sends, whatever its state.
var ErrImpossible = errors.New("impossible message")

// A Link is one direction between two members that have proved their identity.
type Link struct {
	Cluster  string // id of the cluster, not its name
	From, To string
}

// Validate returns an error that names the first id that is empty or too long. In the latter case it wraps
// wire.ErrLimit.
func (l Link) Validate() error {
	for _, id := range []struct{ of, value string }{
		{"cluster", l.Cluster}, {"sender", l.From}, {"addressee", l.To},
	} {
		switch n := len(id.value); {
		case n == 0:
			return fmt.Errorf("link: no id of the %s", id.of)
		case n > wire.MaxPeerID:
			return fmt.Errorf("link: %w: %d bytes of id of the %s, more than %d", wire.ErrLimit, n, id.of, wire.MaxPeerID)
		}
	}
	return nil
}

// carries returns an error unless a frame or message with these ids belongs on l.
func (l Link) carries(from, to string) error {
	if to != l.To {
		return fmt.Errorf("%w: %q, not %q", ErrAddressee, to, l.To)
	}
	if from != l.From {
		return fmt.Errorf("%w: %q, not %q", ErrSender, from, l.From)
	}
	return nil
}

// wireKinds maps the kinds of messages to their numbers in a frame.
var wireKinds = [...]wire.PeerMessage_Kind{
	consensus.Suggest:      wire.PeerMessage_SUGGEST,
	consensus.Skip:         wire.PeerMessage_SKIP,
	consensus.Prepare:      wire.PeerMessage_PREPARE,
	consensus.Promise:      wire.PeerMessage_PROMISE,
	consensus.Accept:       wire.PeerMessage_ACCEPT,
	consensus.Accepted:     wire.PeerMessage_ACCEPTED,
	consensus.Reject:       wire.PeerMessage_REJECT,
	consensus.Decided:      wire.PeerMessage_DECIDED,
	consensus.Pull:         wire.PeerMessage_PULL,
	consensus.Log:          wire.PeerMessage_LOG,
	consensus.TakeSnapshot: wire.PeerMessage_TAKE_SNAPSHOT,
	consensus.Status:       wire.PeerMessage_STATUS,
}

// kindOf returns the kind for a number in a frame, or 0.
func kindOf(w wire.PeerMessage_Kind) consensus.Kind {
	return consensus.Kind(indexOf(wireKinds[:], w))
}

// check returns an error that wraps ErrImpossible if m is malformed. Only the engine can tell whether m follows
// the rules of the protocol.
func check(m *consensus.Message) error {
	for _, rule := range []struct {
		ok   bool
		name string
	}{
		{m.Kind > 0 && int(m.Kind) < len(wireKinds), "kind"},
		{rangeOK(m.Range), "range"},
		{rangeOK(m.Skip), "skip"},
		{m.Applied <= consensus.MaxInstance, "applied"},
		{min(m.Sent, m.Echo, m.Held, m.RoundTrip) >= 0, "time"},
		{m.Batch.WellFormed(), "batch"},
		{votesOK(m.Votes), "votes"},
		{batchesOK(m.Batches), "batches"},
	} {
		if !rule.ok {
			return fmt.Errorf("%w: its %s", ErrImpossible, rule.name)
		}
	}
	return nil
}

func rangeOK(r consensus.Range) bool {
	return r == consensus.Range{} || 0 < r.Lo && r.Lo < r.Hi && r.Hi <= consensus.MaxInstance
}

func batchesOK(batches []consensus.Batch) bool {
	for k := range batches {
		if !batches[k].WellFormed() {
			return false
		}
	}
	return true
}

func votesOK(votes []consensus.Vote) bool {
	for k := range votes {
		v := &votes[k]
		if v.Instance == 0 || v.Instance >= consensus.MaxInstance || !v.Batch.WellFormed() {
			return false
		}
	}
	return true
}

// Received is the content of a frame.
type Received struct {
	LevelFrom  uint64 // the first instance in which transactions may be decided; 0 if the sender does not know of one
	Messages   []consensus.Message
	Notes      []Note
	Unknown    int // number of messages and notes dropped because only a later release knows their kind
	Impossible int // number dropped because they are malformed
}

// Decode returns the content of a frame that came over link. The result shares no memory with body. If there is
// an error, the frame must be dropped; the error wraps one of this package or of wire.DecodePeerFrame.
func Decode(body []byte, link Link) (r Received, err error) {
	err = r.Decode(body, link)
	return r, err
}

// Decode replaces r by the content of a frame, as the function Decode returns it. It reuses the memory of r.Messages.
func (r *Received) Decode(body []byte, link Link) error {
	clear(r.Messages)
	*r = Received{Messages: r.Messages[:0]}
	f, err := wire.DecodePeerFrame(body)
	if err != nil {
		return err
	}
	if f.Cluster != link.Cluster {
		return fmt.Errorf("%w: %q, not %q", ErrCluster, f.Cluster, link.Cluster)
	}
	if err := link.carries(f.From, f.To); err != nil {
		return err
	}
	if f.LevelFrom > consensus.MaxInstance {
		return fmt.Errorf("%w: a level from instance %d on", ErrImpossible, f.LevelFrom)
	}
	r.LevelFrom = f.LevelFrom
	r.Messages = slices.Grow(r.Messages, len(f.Messages))
	ids := append([]string{"", link.From, link.To}, f.Others...)
	for _, m := range f.Messages {
		r.take(m, ids)
	}
	if len(f.Notes) > 0 {
		for k, encoded := range wire.EncodedNotes(body) {
			r.takeNote(f.Notes[k], encoded, link)
		}
	}
	return nil
}

// take decodes one message. ids are those of its frame.
func (r *Received) take(w *wire.PeerMessage, ids []string) {
	if kindOf(w.Kind) == 0 {
		r.Unknown++
		return
	}
	d := decoder{ids: ids}
	m := d.message(w)
	if d.badID || check(&m) != nil {
		r.Impossible++
		return
	}
	r.Messages = append(r.Messages, m)
}

// A decoder decodes the messages of one frame.
type decoder struct {
	ids   []string
	badID bool // a message refers to an id that the frame does not have
}

func (d *decoder) id(place uint64) string {
	if place >= uint64(len(d.ids)) {
		d.badID = true
		return ""
	}
	return d.ids[place]
}

func (d *decoder) message(w *wire.PeerMessage) consensus.Message {
	return consensus.Message{
		Kind:    kindOf(w.GetKind()),
		From:    d.ids[fromID],
		To:      d.ids[toID],
		Owner:   d.id(w.GetOwner()),
		Range:   spanned(w.GetLo(), w.GetSpan()),
		Ballot:  w.GetBallot(),
		Batch:   d.batch(w.Batch),
		Skip:    spanned(w.GetSkipLo(), w.GetSkipSpan()),
		Votes:   d.votes(w.Votes),
		Batches: d.batches(w.Batches),
		Applied: w.GetApplied(),
		Sent:    time.Duration(w.GetSent()),
		Echo:    time.Duration(w.GetEcho()),
		Held:    time.Duration(w.GetHeld()),
		Answer:  w.GetAnswer(),

		RoundTrip: time.Duration(w.GetRoundTrip()),
	}
}

// spanned is the inverse of span. 0 as lo means the empty range.
func spanned(lo, n uint64) consensus.Range {
	if lo == 0 {
		return consensus.Range{}
	}
	return consensus.Range{Lo: lo, Hi: lo + max(n, 1)} // Hi < Lo if the sum overflows; check refuses that
}

func (d *decoder) batch(w *wire.PeerBatch) consensus.Batch {
	if w == nil {
		return consensus.Batch{}
	}
	return consensus.Batch{Proposer: d.id(w.GetProposer()), Seq: w.GetSeq(), Mutations: w.Mutations}
}

func (d *decoder) batches(ws []*wire.PeerBatch) []consensus.Batch {
	if len(ws) == 0 {
		return nil
	}
	batches := make([]consensus.Batch, len(ws))
	for k, w := range ws {
		batches[k] = d.batch(w)
	}
	return batches
}

func (d *decoder) votes(ws []*wire.PeerVote) []consensus.Vote {
	if len(ws) == 0 {
		return nil
	}
	votes := make([]consensus.Vote, len(ws))
	for k, w := range ws {
		votes[k] = consensus.Vote{Instance: w.GetInstance(), Ballot: w.GetBallot(), Batch: d.batch(w.Batch)}
	}
	return votes
}
