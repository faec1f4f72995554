package client

import (
	"context"
	"time"

	"github.com/ha/doozerd/internal/monitor"
	"github.com/ha/doozerd/internal/wire"
)

// await waits for the response to op. Meanwhile it advances the rev of a WAIT.
func (op *operation) await(ctx context.Context) (*wire.Response, error) {
	if op.patience != nil {
		return op.call.waitIfSent(ctx, op.patience)
	}
	if op.req.GetVerb() != wire.Request_WAIT {
		return op.call.wait(ctx)
	}
	pause := time.NewTimer(firstProgressCheck)
	defer pause.Stop()
	for next := firstProgressCheck; ; {
		select {
		case <-pause.C:
			op.advance(ctx)
			next = min(2*next, maxProgressInterval)
			pause.Reset(next)
		case <-op.call.done:
			return op.call.wait(ctx)
		case <-ctx.Done():
			return op.call.wait(ctx)
		}
	}
}

// advance raises the rev of a pending WAIT past the revs that do not match, so that the WAIT can be
// sent again after its old rev has left every server's history. Revs
// grow even in an idle cluster, because its members write to /ctl.
//
// That the WAIT has no response yet proves nothing: the response may be on its way. So the client
// asks for the server's rev and then sends a second WAIT from the old rev, together with its
// CANCEL. If that is cancelled, no event up to the server's rev matches.
func (op *operation) advance(ctx context.Context) {
	cn := op.call.cn
	revCall := partOfWait(cn)
	if cn.send([]*call{revCall}, []*wire.Request{bareRequest(wire.Request_REV)}) != nil {
		return // the connection has broken, and await sees that too
	}
	newest := op.waitMeanwhile(ctx, revCall)
	if newest.GetRev() < op.req.GetRev() {
		return
	}
	from := op.req.GetRev()
	if crossesJump(from, newest.GetRev()) {
		from = lastJump(newest.GetRev()) // the WAIT would have returned a match from before the jump
	}
	probe, err := cn.probeHistory(requestAt(wire.Request_WAIT, op.req.GetPath(), from))
	if err != nil {
		return
	}
	found := op.waitMeanwhile(ctx, probe)
	if found.GetErrCode() == wire.Response_OTHER && found.GetErrDetail() == wire.DetailCancelled {
		next := newest.GetRev() + 1
		op.req.Rev = &next
	}
}

// partOfWait returns a call that makes the monitor no less patient than the WAIT does.
func partOfWait(cn *conn) *call {
	cl := newCall(cn)
	cl.kind = monitor.Wait
	return cl
}

// probeHistory sends a WAIT together with its CANCEL. The response is the first matching event in
// the server's history, or DetailCancelled if there is none. The server holds at most one such
// WAIT, because no other request comes between the two.
func (cn *conn) probeHistory(r *wire.Request) (*call, error) {
	wait := partOfWait(cn)
	return wait, cn.send([]*call{wait, partOfWait(cn)}, []*wire.Request{r, cancelOf(wait)})
}

// waitMeanwhile returns the response to cl, or nil if op is complete first. If both are, it returns
// the response.
func (op *operation) waitMeanwhile(ctx context.Context, cl *call) *wire.Response {
	select {
	case <-cl.done:
	case <-op.call.done:
	case <-ctx.Done():
	}
	if cl.cn.abandon(cl) {
		return nil
	}
	<-cl.done
	return cl.resp
}
