package ticket

import (
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/ha/doozerd/internal/wire"
)

// ErrGivenUp is wrapped by the error of a write whose copy is in the [Book]. That copy cannot take effect after the
// client's next write.
var ErrGivenUp = errors.New("the copy is given up")

// A Book numbers the copies that a client sends to one cluster, and lists the open ones that the program has given up.
// A copy leaves the list only when a server has told its fate. The next write ends the list's copies first, so the list is
// no longer than the number of concurrent writes. A Book is safe for concurrent use.
type Book struct {
	mu      sync.Mutex
	seq     int32
	added   int
	givenUp []givenUpCopy
}

type givenUpCopy struct {
	Ticket
	number int // from 1, in the order of giving up

	// While the client has the fence outOfReachOf, no server lets it end the copy: the copy is that of another user.
	isOutOfReach bool
	outOfReachOf string
}

func (b *Book) nextSeq() int32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seq = b.seq%math.MaxInt32 + 1
	return b.seq
}

func (b *Book) add(t Ticket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.added++
	b.givenUp = append(b.givenUp, givenUpCopy{Ticket: t, number: b.added})
}

func (b *Book) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.added
}

// toEnd returns a ticket whose OUTCOME voids given-up copies up to a number, or the zero ticket if none is left. The
// connection of a copy does not matter: a node proposes a batch again that has lost its instance, perhaps after later ones.
func (b *Book) toEnd(upTo int, fence string) (question Ticket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.givenUp {
		isDue := c.number <= upTo && !(c.isOutOfReach && c.outOfReachOf == fence)
		if isDue && (question.Fence == "" || question.Fence == c.Fence) {
			question = Ticket{Fence: c.Fence, Since: max(question.Since, c.Since)}
		}
	}
	return question
}

// NoteEnd takes the response to the question of [EndGivenUp], on a link with a fence. It reports whether the write may take
// its next step. A server that has not reached the question's since ends nothing.
func (b *Book) NoteEnd(question Ticket, fence string, resp *wire.Response) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	isMeant := func(c givenUpCopy) bool { return c.Fence == question.Fence && c.Since <= question.Since }
	switch {
	case resp == nil:
		return false
	case resp.ErrCode == nil:
		b.givenUp = slices.DeleteFunc(b.givenUp, isMeant)
	case resp.GetErrCode() != wire.Response_TOO_LATE || resp.GetRev() < question.Since:
		return false
	default:
		for i, c := range b.givenUp {
			if isMeant(c) {
				b.givenUp[i].isOutOfReach, b.givenUp[i].outOfReachOf = true, fence
			}
		}
	}
	return true
}

// NoteLateAnswer takes the response to a copy that nobody waits for any more.
func (b *Book) NoteLateAnswer(t Ticket, resp *wire.Response) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if FateOf(resp) != Open {
		b.givenUp = slices.DeleteFunc(b.givenUp, func(c givenUpCopy) bool { return c.Ticket == t })
	}
}
