package client

import (
	"github.com/ha/doozerd/internal/monitor"
	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

// This file shows a connection to its [monitor.Monitor], and does what that decides.

// kindOf returns how soon the server must answer r. Renewals are never prompt, because they have their own hedges.
func (cn *conn) kindOf(r *wire.Request, mayBlock bool) monitor.Kind {
	switch {
	case mayBlock:
		return monitor.Wait
	case cn.tickets.Fence() != "" && r.GetVerb() != wire.Request_RENEW && (r.GetWorking() || r.GetSeq() != 0):
		return monitor.Ordinary | monitor.Prompt
	}
	return monitor.Ordinary
}

// monitorCall tells the monitor of a new call. The caller holds cn.mu.
func (cn *conn) monitorCall(cl *call) {
	cl.begun = cn.c.elapsed()
	if next := cn.monitor.Begin(cl.begun, cl.kind, cn.received.Load()); next > 0 {
		cn.timer.Reset(next)
	}
}

// openRequests sums up the calls without a response. The caller holds cn.mu.
func (cn *conn) openRequests() (open monitor.Requests) {
	for _, cl := range cn.calls {
		open.Add(cl.kind, cl.begun)
	}
	return open
}

// hasLargeRequest reports whether a request may delay all answers, even long after the client has written it.
func (cn *conn) hasLargeRequest() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.openRequests().Kinds&monitor.Large != 0
}

// step is called by the timer.
func (cn *conn) step() {
	switch action := cn.judgeServer(); action {
	case monitor.Probe, monitor.ProbeOverdue:
		probe := conditionRequest()
		if action == monitor.ProbeOverdue {
			probe.Overdue = new(true)
		}
		cn.sendAndForget(probe)
	case monitor.Close:
		cn.c.leave(&reconnect{old: cn, hangs: true})
		cn.fail(errNotResponding)
	}
	cn.c.review(cn, false)
}

func (cn *conn) judgeServer() monitor.Action {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	open := cn.openRequests()
	traffic := monitor.Traffic{Received: cn.received.Load(), IsWriting: cn.writing || len(cn.queue) > 0}
	if open.Kinds&monitor.Large != 0 {
		traffic.Acknowledged = socket.Acknowledged(cn.nc)
	}
	verdict := cn.monitor.Step(cn.c.elapsed(), traffic, open)
	if verdict.Next > 0 {
		cn.timer.Reset(verdict.Next)
	}
	if verdict.IsSuspect {
		cn.suspectedAt.Store(traffic.Received)
	} else {
		cn.suspectedAt.Store(0)
	}
	return verdict.Action
}
