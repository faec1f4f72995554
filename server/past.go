package server

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/sys/jsoninput"
	"github.com/ha/doozerd/internal/wire"
)

// This file answers questions about the past. An answer may be long, so the client fetches it piece by piece, and the
// server reads on only when the client does.

const (
	// pastPiece is the size of a piece of an answer, in bytes.
	pastPiece = 64 << 10

	// pastPatience is after which time a client gets an empty piece. The connection serves no other request meanwhile.
	pastPatience = 250 * time.Millisecond

	// pastIdle is after which time the server drops an answer that the client does not fetch.
	pastIdle = 10 * time.Second

	// maxQuestion limits a question, in bytes.
	maxQuestion = 32 << 10
)

// A pastAnswer is being written by a goroutine of its own.
type pastAnswer struct {
	ctx    context.Context
	cancel context.CancelFunc
	rights *access.Rights // by which it is filtered
	pieces chan []byte    // is closed at the end
	next   int32          // the number of the piece that the client may ask for
}

var errNotFetched = errors.New("the client does not fetch the answer")

func (a *pastAnswer) Write(p []byte) (n int, err error) {
	idle := time.NewTimer(pastIdle)
	defer idle.Stop()
	for n < len(p) {
		piece := append([]byte{}, p[n:min(n+pastPiece, len(p))]...)
		select {
		case a.pieces <- piece:
			n += len(piece)
			idle.Reset(pastIdle)
		case <-idle.C:
			return n, errNotFetched
		case <-a.ctx.Done():
			return n, a.ctx.Err()
		}
	}
	return n, nil
}

// readPast responds with the next piece of an answer. Piece 0 asks a new question, and ends the one before.
func readPast(c *conn, r *request) error {
	if r.offset == 0 {
		if refusal, ok := c.askPast(r); !ok {
			c.respond(refusal)
			return nil
		}
	}
	answer := response{tag: r.tag, fields: hasValue}
	a, isOpen := c.pastAnswer, false
	if a != nil && a.next == r.offset {
		c.flush()
		select {
		case answer.value, isOpen = <-a.pieces:
		case <-time.After(pastPatience):
			isOpen = true
		}
		a.next++
	}
	if !isOpen || c.rights().HasLost(a.rights) { // the client asks again
		c.dropPast()
		answer = errorResponse(r.tag, responseError{code: wire.Response_RANGE})
	}
	c.respond(answer)
	return nil
}

// askPast begins the answer to the question in r.
func (c *conn) askPast(r *request) (refusal response, ok bool) {
	c.dropPast()
	var question past.Request
	if len(r.value) > maxQuestion || jsoninput.CheckDepth(r.value) != nil || json.Unmarshal(r.value, &question) != nil {
		return errorResponse(r.tag, otherError("malformed question about the past")), false
	}
	filter, err := question.Filter()
	if err != nil {
		return errorResponse(r.tag, otherError(err.Error())), false
	}
	if !r.rights.MayLookFor(filter.Glob) {
		return c.deny(r.tag, access.ToRead), false
	}
	question.Allows = r.rights.SeesAll
	a := &pastAnswer{rights: r.rights, pieces: make(chan []byte)}
	a.ctx, a.cancel = context.WithCancel(c.ctx)
	c.pastAnswer = a
	source := c.node.Past().For(r.rights.User())
	go func() { // the connection does not wait for it, because the disk may hang
		defer close(a.pieces)
		out := bufio.NewWriterSize(a, pastPiece)
		if past.Answer(a.ctx, source, question, out) == nil {
			_ = out.Flush() // the client misses the end
		}
	}()
	return response{}, true
}

// dropPast ends the answer in progress. Only the reader calls it.
func (c *conn) dropPast() {
	if c.pastAnswer != nil {
		c.pastAnswer.cancel()
		c.pastAnswer = nil
	}
}
