package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/ticket"
	"github.com/ha/doozerd/internal/wire"
)

// This file sends the requests that package ticket asks for, and finds out what has become of an unanswered write.

var errAlwaysLost = fmt.Errorf("not written: %d attempts got no answer", ticket.MaxLost)

// takesTicket reports whether r is a write that names a fence. Most requests about the server itself change no file.
func takesTicket(r *wire.Request) bool {
	path := r.GetPath()
	return isWrite(r) && (!strings.HasPrefix(path, "@") || path == wire.UsersPath || path == wire.RolesPath)
}

// prepareCopy takes the next step towards a copy of op on cn. It reports whether the request has its ticket, and may be sent.
func (c *Client) prepareCopy(ctx context.Context, cn *conn, op *operation) (isReady bool, err error) {
	step, t := op.write.Next(c.elapsed(), &cn.tickets, op.req.GetPath())
	switch {
	case step == ticket.Send:
		c.noteRev(t.Since) // only a server that has reached the since can void the copy
		op.write.Copy.AddTo(op.req)
		return true, nil
	case step == ticket.AskRev:
		_, err = c.rev(withGeneration(ctx, op.generation))
	case !op.hasAwaitedGivenUp: // their answers would save a move of the fence, which costs other writers a round trip
		op.hasAwaitedGivenUp = true
		cn.awaitGivenUp(ctx)
	default:
		question, resp, refusal := c.askOutcome(ctx, op, t)
		if question == nil || !cn.tickets.Book.NoteEnd(t, question.cn.tickets.Fence(), resp) {
			err = refusal
		}
	}
	return false, err
}

// awaitGivenUp waits briefly for the answers to the copies on cn that nobody waits for any more.
func (cn *conn) awaitGivenUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, givenUpPatience+2*cn.tickets.RoundTrip)
	defer cancel()
	var givenUp []*call
	cn.mu.Lock()
	for _, cl := range cn.calls {
		if cl.abandoned && cl.ticket.Seq != 0 {
			givenUp = append(givenUp, cl)
		}
	}
	cn.mu.Unlock()
	for _, cl := range givenUp {
		select {
		case <-cl.done:
		case <-ctx.Done():
		}
	}
}

// askOutcome sends an OUTCOME on behalf of op. If a server has answered, even with an error, it returns that call and its response.
func (c *Client) askOutcome(ctx context.Context, op *operation, t ticket.Ticket) (*call, *wire.Response, error) {
	ctx = withGeneration(ctx, op.generation)
	question, err := c.begin(ctx, t.AddTo(bareRequest(wire.Request_OUTCOME)))
	if err == nil {
		_, err = c.finish(ctx, question)
	}
	if err != nil && !errors.Is(err, ErrTooLate) {
		return nil, nil, err
	}
	return question.call, question.call.resp, err
}

// settle takes the result of a write that was sent. If that leaves the outcome open, settle listens to the server that the
// client has left, and with a ticket also asks the others. Both results are nil if the next copy may follow.
func (c *Client) settle(ctx context.Context, op *operation, resp *wire.Response, err error) (*wire.Response, error) {
	switch fate := op.write.NoteAnswer(resp); {
	case fate == ticket.Void && takesTicket(op.req):
		return nil, nil
	case fate != ticket.Open, !op.write.HasTicket() && op.call.late == nil:
		return resp, err
	case !op.write.HasTicket():
		return c.takeLate(ctx, op)
	}
	limit := op.write.AsksFor(c.elapsed(), c.cfg.RetryFor, resp != nil)
	told, isAnswered, unknown := c.askAndListen(ctx, op, limit)
	switch {
	case unknown == nil:
		return told, nil
	case isAnswered:
		return c.takeLate(ctx, op)
	}
	op.write.GiveUp()
	op.isGivenUp = true
	switch {
	case err == nil:
		return resp, nil
	case errors.Is(unknown, ErrNewCluster): // the program must start over
		return nil, unknown
	}
	return nil, cmp.Or(ctx.Err(), err)
}

// takeLate is settle with the answer of the server that the client has left.
func (c *Client) takeLate(ctx context.Context, op *operation) (*wire.Response, error) {
	op.call = op.call.late
	resp, err := op.call.wait(ctx)
	return c.settle(ctx, op, resp, err)
}

// askAndListen is awaitOutcome, but ends with isAnswered if the server that the client has left tells the fate of the copy.
// While the disks hang, no other server can.
func (c *Client) askAndListen(ctx context.Context, op *operation, limit time.Duration) (told *wire.Response, isAnswered bool, err error) {
	asking, endAsking := context.WithTimeout(ctx, limit)
	defer endAsking()
	listening, endListening := context.WithCancel(ctx) // the old connection has its own limits: see closeLate
	defer endListening()
	answered := make(chan bool, 1)
	if late := op.call.late; late == nil {
		answered <- false
	} else {
		go func() {
			resp, _ := late.wait(listening)
			if ticket.FateOf(resp) != ticket.Open {
				answered <- true
				endAsking()
			}
			close(answered)
		}()
	}
	told, err = c.awaitOutcome(asking, op)
	if err == nil || errors.Is(err, ErrNewCluster) {
		endListening()
	}
	return told, <-answered, err
}

// awaitOutcome asks for the outcome of the copy of op until a server tells it. The response is nil if the copy is void.
func (c *Client) awaitOutcome(ctx context.Context, op *operation) (*wire.Response, error) {
	for failures := 1; ; failures++ {
		_, resp, err := c.askOutcome(ctx, op, op.write.Copy)
		switch op.write.NoteOutcome(resp) {
		case ticket.Void:
			return nil, nil
		case ticket.Known:
			return successAt(op.req, resp.GetRev()), nil
		}
		isFinal := errors.Is(err, ErrTooLate) || errors.Is(err, ErrNewCluster) || !IsTemporary(err)
		if isFinal || !sleep(ctx, min(c.backoff(failures), restartPause)) {
			return nil, err
		}
	}
}

// successAt returns the response to a write that has made a rev.
func successAt(r *wire.Request, rev int64) *wire.Response {
	resp := &wire.Response{Rev: &rev}
	if r.GetVerb() == wire.Request_OPEN { // only a renewal can grant more: see ctl.TTLLimitPath
		resp.Ttl = new(min(r.GetTtl(), int32(ctl.DefaultTTL.Milliseconds())))
	}
	return resp
}

// catchUp waits until the server of the present connection has applied what the client has seen. It is called when a server that the
// client has left answers after all: the present one may be behind that answer.
func (c *Client) catchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		cn, err := c.connection(ctx)
		if err != nil {
			break // the next connection will be recent enough
		}
		limited, cancel := context.WithTimeout(ctx, c.cfg.DialTimeout)
		err = cn.awaitRev(limited, 0, c.seenRev.Load())
		cancel()
		if err == nil {
			break
		}
		c.replace(cn, true)
	}
	return ctx.Err()
}
