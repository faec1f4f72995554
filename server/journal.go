package server

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/ha/doozerd/internal/wire"
)

// maxJournalName is the maximum length of the name of a journal, in bytes.
const maxJournalName = 256

// JournalNode is a [Node] that knows how far the journals are that follow it. A server whose node is none does not know the verb STORED.
type JournalNode interface {
	// NoteStored is called when everything up to rev is on a disk, in the journal with this name.
	NoteStored(journal string, rev int64)
}

// A journalReporter also takes the rest of a report.
type journalReporter interface {
	NoteJournal(r *wire.JournalReport)
}

// A syncer is a [Node] that lets clients wait for the disks of the cluster. A server whose node is none does not know the verb SYNC.
type syncer interface {
	// Sync calls done when a majority of the disks has everything up to rev, or with the reason why that is not so in time.
	Sync(rev int64, done func(error))

	// AwaitSync calls done as soon as somebody waits for the disks, or after a while.
	AwaitSync(done func(wanted bool))
}

// maxJournalProblem is how many bytes of each text in a report are kept.
const maxJournalProblem = 1024

func knowsJournals(c *conn, _ *request) responseError {
	_, ok := c.node.(JournalNode)
	return failUnless(ok, wire.Response_UNKNOWN_VERB)
}

func validJournal(_ *conn, r *request) responseError {
	if n := len(r.value); n == 0 || n > maxJournalName || !utf8.Valid(r.value) {
		return otherError(fmt.Sprintf("bad name of a journal: it must be text of 1 to %d bytes", maxJournalName))
	}
	return responseError{}
}

func noteStored(c *conn, r *request) error {
	if node, ok := c.node.(journalReporter); ok {
		for _, text := range []*string{&r.report.Problem, &r.report.Former} {
			*text = strings.ToValidUTF8((*text)[:min(len(*text), maxJournalProblem)], "")
		}
		r.report.ReadOnly = !r.rights.IsAdmin()
		node.NoteJournal(r.report)
	} else {
		c.node.(JournalNode).NoteStored(string(r.value), r.rev)
	}
	if node, ok := c.node.(syncer); ok && r.await {
		return c.awaitSync(r, node)
	}
	c.respond(response{tag: r.tag})
	return nil
}

// awaitSync answers a journal when somebody waits for the disks. It then stores each change at once.
func (c *conn) awaitSync(r *request, node syncer) error {
	t := r.tag
	c.startPending(r, func(p *pendingRequest) (canceller, error) {
		node.AwaitSync(func(wanted bool) {
			answer := response{tag: t}
			if wanted {
				answer.fields, answer.rev = hasRev, 1
			}
			c.completePending(p, answer)
		})
		return endsAnyway{}, nil
	})
	return nil
}

// endsAnyway is what makes a request wait that the node ends soon. If the request was cancelled, the answer of the node is dropped.
type endsAnyway struct{}

func (endsAnyway) Cancel() bool { return false }

func waitsForDisks(c *conn, _ *request) responseError {
	_, ok := c.node.(syncer)
	return failUnless(ok, wire.Response_UNKNOWN_VERB)
}

// syncDisks answers when a majority of the disks has everything up to a rev.
func syncDisks(c *conn, r *request) error {
	t := r.tag
	c.startPending(r, func(p *pendingRequest) (canceller, error) {
		c.node.(syncer).Sync(r.rev, func(err error) {
			answer := response{tag: t}
			if err != nil {
				answer = errorResponse(t, errorOf(err))
			}
			c.completePending(p, answer)
		})
		return endsAnyway{}, nil
	})
	return nil
}
