// Package ticket has the rules by which a client makes each write take effect once, and in order. Each copy of a write
// gets a ticket. If the answer is lost, any voter can void that copy, and tell whether it had succeeded. The client sends
// the next copy only after that, so at most one is alive. See doc/dev/tickets.md.
//
// It is pure: the caller sends the requests and tells the time, so that the simulation runs the same code. No clock may
// decide an outcome.
package ticket

import (
	"strings"
	"time"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

const (
	// maxVoided is how often the failovers of other clients may void one write. The next copy has no ticket, so that a
	// large or slow write cannot starve.
	maxVoided = 4

	// MaxLost is how many copies of one write may be lost before the write fails. The write itself may be the cause, as
	// when a proxy cuts off each large request.
	MaxLost = 8

	// minAsking is how long the client asks for an outcome after its own server has waited for long already. Another
	// server may have a quorum.
	minAsking = 2 * time.Second
)

// A Ticket names one copy of a write, together with the id of the client.
type Ticket struct {
	Fence string // "" if the server takes no tickets
	Seq   int32  // 0 if the copy has no ticket
	Since int64  // the copy was sent after this rev
}

// AddTo makes t the ticket of r, which then points into t.
func (t *Ticket) AddTo(r *wire.Request) *wire.Request {
	r.Fence, r.Seq, r.Since = nil, nil, nil
	if t.Fence != "" {
		r.Fence = &t.Fence
	}
	if t.Since != 0 {
		r.Seq, r.Since = &t.Seq, &t.Since
	}
	return r
}

// A Fate is what a response says about a copy.
type Fate int

const (
	Open  Fate = iota // the copy may still take effect
	Void              // it has not succeeded, and never will, so the next copy may follow
	Known             // it is decided or refused, so no later write can pass it
)

// FateOf returns what the response to a copy says. resp is nil if the response is lost.
func FateOf(resp *wire.Response) Fate {
	switch detail := resp.GetErrDetail(); {
	case resp == nil, strings.HasPrefix(detail, wire.DetailUnknown):
		return Open
	case detail == wire.DetailVoid:
		return Void
	}
	return Known
}

// A Step is the next request for a write.
type Step int

const (
	Send       Step = iota // the next copy
	EndGivenUp             // an OUTCOME that voids given-up copies. Its response is for [Book.NoteEnd]
	AskRev                 // a REV, so that the receipts of any voter cover the copy
)

// A Write is what a program has asked for once.
type Write struct {
	Copy Ticket // of the last copy

	book        *Book // nil before the first step
	after       int   // so many copies were given up before the write began. Later ones are concurrent, and have no order
	hasAskedRev bool
	sentAt      time.Duration
	voided      int // copies that servers have refused because of their tickets
	lost        int // copies that had no outcome until the client voided them
}

// Next returns the next request for a write of path on a link, and the ticket for that request.
func (w *Write) Next(now time.Duration, l *Link, path string) (Step, Ticket) {
	if w.book != l.Book {
		w.book, w.after = l.Book, l.Book.count()
	}
	fence := l.Fence()
	if question := w.book.toEnd(w.after, fence); question != (Ticket{}) {
		return EndGivenUp, question
	}
	takesTicket := fence != "" && w.voided < maxVoided && !store.IsPulse(path) // journals omit pulses, and so their receipts
	if takesTicket && !w.hasAskedRev && l.hasOldSince(now) {
		w.hasAskedRev = true
		return AskRev, Ticket{}
	}
	w.Copy, w.sentAt = Ticket{Fence: fence}, now
	if takesTicket {
		w.Copy.Seq, w.Copy.Since = w.book.nextSeq(), l.Since()
	}
	return Send, w.Copy
}

// HasTicket reports whether a voter can tell the outcome of the last copy.
func (w *Write) HasTicket() bool { return w.Copy.Seq != 0 }

// NoteAnswer takes the response to the last copy, or nil if that is lost.
func (w *Write) NoteAnswer(resp *wire.Response) Fate {
	fate := FateOf(resp)
	if fate == Void {
		w.voided++
	}
	return fate
}

// AsksFor returns for how long the client asks for the outcome of the last copy, which is open. isAnswered says that the
// server of the copy has given up waiting.
func (w *Write) AsksFor(now, retryFor time.Duration, isAnswered bool) time.Duration {
	if isAnswered {
		return min(retryFor, max(minAsking, retryFor-(now-w.sentAt)))
	}
	return retryFor
}

// NoteOutcome takes the response to an OUTCOME for the last copy. Known means that the copy has made the rev of resp.
func (w *Write) NoteOutcome(resp *wire.Response) Fate {
	switch {
	case resp == nil || resp.ErrCode != nil:
		return Open
	case resp.GetFlags()&wire.FlagSet != 0:
		return Known
	}
	w.lost++
	return Void
}

// IsAlwaysLost reports whether the write must fail, because too many copies were lost. None has taken effect.
func (w *Write) IsAlwaysLost() bool { return w.lost >= MaxLost }

// GiveUp is called when the program gets an error while the last copy, which has a ticket, is open.
func (w *Write) GiveUp() { w.book.add(w.Copy) }

// IsRepeatable reports whether a write without a ticket may be sent again, even if a server has applied the first copy. A
// DEL is safe if its guard is not newer than what the client has seen: then it cannot delete a later write. A SET never
// is: every guard passes if somebody has deleted the file meanwhile.
func IsRepeatable(verb wire.Request_Verb, guard, seen int64) bool {
	return verb == wire.Request_DEL && guard >= store.Missing && guard <= seen
}
