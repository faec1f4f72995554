package wire

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// A PeerRenewal is a client's request to renew its session, or the answer of the voter in charge of sessions. It is a protobuf message, which
// field 10 of a [PeerNote] repeats. Zero values are absent.
//
// Members send thousands of them a second. Generated code allocates each one, and takes a twentieth of the processor time of idle sessions for
// that. So this file encodes them.
type PeerRenewal struct {
	Number  uint64 // of the request, for the member that asks
	Session string // RENEW
	Left    uint64 // RENEWED: for how many milliseconds the session lives on; 0: it was not renewed
	Ended   bool   // RENEWED: and never will be
}

// Numbers of fields.
const (
	frameNotes   = 6
	noteRenewals = 10

	renewalNumber  = 1
	renewalSession = 2
	renewalLeft    = 3
	renewalEnded   = 4
)

// Append appends r to dst, as a field of a note.
func (r PeerRenewal) Append(dst []byte) []byte {
	var room [96]byte
	b := appendNumber(room[:0], renewalNumber, r.Number)
	if r.Session != "" {
		b = protowire.AppendString(protowire.AppendTag(b, renewalSession, protowire.BytesType), r.Session)
	}
	b = appendNumber(b, renewalLeft, r.Left)
	b = appendNumber(b, renewalEnded, protowire.EncodeBool(r.Ended))
	return protowire.AppendBytes(protowire.AppendTag(dst, noteRenewals, protowire.BytesType), b)
}

func appendNumber(dst []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return dst
	}
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), v)
}

// SetRenewals gives the note the renewals that [PeerRenewal.Append] has encoded.
func (n *PeerNote) SetRenewals(encoded []byte) { n.ProtoReflect().SetUnknown(encoded) }

// An EncodedNote is a [PeerNote] as it was received.
type EncodedNote []byte

// EncodedNotes returns the notes in the body of a frame that [DecodePeerFrame] has accepted, in the same order. They share memory with body.
func EncodedNotes(body []byte) (notes []EncodedNote) {
	for f := range fieldsOf(body[PeerOverhead:]) {
		if f.is(frameNotes, protowire.BytesType) {
			notes = append(notes, f.bytes)
		}
	}
	return notes
}

// Renewals returns the renewals of the note. They share no memory with it.
func (n EncodedNote) Renewals() iter.Seq[PeerRenewal] {
	return func(yield func(PeerRenewal) bool) {
		for f := range fieldsOf(n) {
			if f.is(noteRenewals, protowire.BytesType) && !yield(decodeRenewal(f.bytes)) {
				return
			}
		}
	}
}

func decodeRenewal(message []byte) (r PeerRenewal) {
	for f := range fieldsOf(message) {
		switch {
		case f.is(renewalNumber, protowire.VarintType):
			r.Number = f.varint
		case f.is(renewalSession, protowire.BytesType):
			r.Session = string(f.bytes)
		case f.is(renewalLeft, protowire.VarintType):
			r.Left = f.varint
		case f.is(renewalEnded, protowire.VarintType):
			r.Ended = f.varint != 0
		}
	}
	return r
}

// An encodedField is a field of a message. Its kind says which value it has.
type encodedField struct {
	number protowire.Number
	kind   protowire.Type
	varint uint64
	bytes  []byte
}

func (f encodedField) is(number protowire.Number, kind protowire.Type) bool {
	return f.number == number && f.kind == kind
}

// fieldsOf returns the fields of a message, up to the first that is malformed.
func fieldsOf(message []byte) iter.Seq[encodedField] {
	return func(yield func(encodedField) bool) {
		for b := message; len(b) > 0; {
			var f encodedField
			var n int
			if f.number, f.kind, n = protowire.ConsumeTag(b); n < 0 {
				return
			}
			switch b = b[n:]; f.kind {
			case protowire.VarintType:
				f.varint, n = protowire.ConsumeVarint(b)
			case protowire.BytesType:
				f.bytes, n = protowire.ConsumeBytes(b)
			default:
				n = protowire.ConsumeFieldValue(f.number, f.kind, b)
			}
			if n < 0 || !yield(f) {
				return
			}
			b = b[n:]
		}
	}
}
