package wire

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Numbers of the fields of a heartbeat and its frame.
const (
	frameCluster   = 1
	frameFrom      = 2
	frameTo        = 3
	frameMessages  = 5
	frameLevelFrom = 7

	messageKind      = 1
	messageApplied   = 11
	messageSent      = 12
	messageEcho      = 13
	messageHeld      = 14
	messageRoundTrip = 16
)

// A PeerDecoder decodes one frame after the other. Its zero value is ready for use.
//
// It decodes a frame that has only a heartbeat without generated code. Idle members send little else, and the generated code is rarely in the
// processor's cache then.
type PeerDecoder struct {
	frame     PeerFrame
	heartbeat PeerMessage
	messages  [1]*PeerMessage
}

// Decode returns what [DecodePeerFrame] returns. The result is valid until the next call.
func (d *PeerDecoder) Decode(body []byte) (*PeerFrame, error) {
	if checkPeerHead(body) == nil && d.decodeFrame(body[PeerOverhead:]) {
		return &d.frame, nil
	}
	return DecodePeerFrame(body)
}

// decodeFrame returns false unless b is a well-formed frame with all its ids and one message, which has only the fields of a heartbeat.
func (d *PeerDecoder) decodeFrame(b []byte) bool {
	f := &d.frame
	if !cutID(&b, frameCluster, &f.Cluster) || !cutID(&b, frameFrom, &f.From) || !cutID(&b, frameTo, &f.To) {
		return false
	}
	m, ok := cutBytes(&b, frameMessages)
	if f.LevelFrom = cutNumber(&b, frameLevelFrom); !ok || len(b) > 0 {
		return false
	}
	h := &d.heartbeat
	h.Kind, h.Applied = PeerMessage_Kind(cutNumber(&m, messageKind)), cutNumber(&m, messageApplied)
	h.Sent, h.Echo, h.Held = cutNumber(&m, messageSent), cutNumber(&m, messageEcho), cutNumber(&m, messageHeld)
	h.RoundTrip = cutNumber(&m, messageRoundTrip)
	d.messages[0], f.Messages = h, d.messages[:]
	return len(m) == 0
}

// cutNumber removes a number from the beginning of b. If b does not begin with that field, it removes nothing and returns 0.
func cutNumber(b *[]byte, field protowire.Number) uint64 {
	if number, kind, n := protowire.ConsumeTag(*b); number == field && kind == protowire.VarintType {
		if v, size := protowire.ConsumeVarint((*b)[n:]); size > 0 {
			*b = (*b)[n+size:]
			return v
		}
	}
	return 0
}

// cutBytes is cutNumber for bytes.
func cutBytes(b *[]byte, field protowire.Number) (v []byte, ok bool) {
	if number, kind, n := protowire.ConsumeTag(*b); number == field && kind == protowire.BytesType {
		if v, size := protowire.ConsumeBytes((*b)[n:]); size > 0 {
			*b = (*b)[n+size:]
			return v, true
		}
	}
	return nil, false
}

// cutID is cutBytes for an id. It allocates only if id has another value.
func cutID(b *[]byte, field protowire.Number, id *string) bool {
	v, ok := cutBytes(b, field)
	if !ok || len(v) > MaxPeerID || !utf8.Valid(v) {
		return false
	}
	if string(v) != *id {
		*id = string(v)
	}
	return true
}
