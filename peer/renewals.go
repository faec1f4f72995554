package peer

import (
	"time"

	"github.com/ha/doozerd/internal/ctl"
)

// If more than manyRenewals requests to renew sessions arrive within renewalPeriod, each may wait for the loop for renewalDelay.
const (
	manyRenewals  = 20
	renewalPeriod = time.Second
	renewalDelay  = DefaultFillDelay // the time between the heartbeats of idle members
)

// A renewal is a request to renew sessions, on its way to the loop.
type renewal struct {
	sessions []string
	done     func(ttl time.Duration, err error) // for each
}

func (r renewal) fail(err error) {
	for range r.sessions {
		r.done(0, err)
	}
}

// A renewalPace decides whether renewals wake the loop. While there are few, each does. While there are many, they wait for a turn that the
// loop makes anyway, which is that of a heartbeat if the node is idle. The notes about them then share a packet with the heartbeat, and so do
// the answers. Only the loop may use a renewalPace.
type renewalPace struct {
	until         time.Duration // the end of the current period
	count, before int           // requests in this period, and in the one before
}

// taken is called in each turn, with the number of requests that the loop has taken.
func (p *renewalPace) taken(now time.Duration, requests int) {
	if now >= p.until {
		*p = renewalPace{until: now + renewalPeriod, before: p.count}
	}
	p.count += requests
}

// hasMany reports whether renewals wait for the next turn.
func (p *renewalPace) hasMany() bool { return max(p.count, p.before) > manyRenewals }

// RenewSession renews a session, see [session.Keeper.Renew].
func (n *Node) RenewSession(id string, done func(ttl time.Duration, err error)) {
	n.RenewSessions([]string{id}, done)
}

// RenewSessions is RenewSession for several sessions. It calls done once for each, in any order. The caller must not modify ids afterwards.
func (n *Node) RenewSessions(ids []string, done func(ttl time.Duration, err error)) {
	r := renewal{ids, done}
	isFull := len(ids) >= ctl.MaxRenewed // the client has more, and may have to wait for this answer
	if (isFull || !n.queueRenewal(r)) && !n.runOnLoop(func() { n.renew(r) }) {
		r.fail(ErrClosed)
	}
}

// queueRenewal lets r wait for the loop. It returns false if there is no room.
func (n *Node) queueRenewal(r renewal) bool {
	select {
	case n.renewals <- r:
	default:
		return false
	}
	select {
	case <-n.closing: // the loop may have emptied the channel for the last time
		n.failRenewals()
	default:
	}
	return true
}

// urgentRenewals returns the channel of the renewals if they may wake the loop, or else nil.
func (n *Node) urgentRenewals() <-chan renewal {
	if n.pace.hasMany() {
		return nil
	}
	return n.renewals
}

// takeRenewals serves the renewals that wait.
func (n *Node) takeRenewals() {
	waiting := len(n.renewals)
	n.pace.taken(n.now, waiting)
	for range waiting {
		select {
		case r := <-n.renewals:
			n.renew(r)
		default: // the node is closing, and failRenewals has taken the rest
			return
		}
	}
}

func (n *Node) renew(r renewal) {
	if k := n.stage.sessions(); k != nil {
		k.RenewAll(r.sessions, r.done)
	} else {
		r.fail(ErrReadOnly)
	}
}

// failRenewals answers the renewals that wait when the node is closing. Any goroutine may call it.
func (n *Node) failRenewals() {
	for {
		select {
		case r := <-n.renewals:
			r.fail(ErrClosed)
		default:
			return
		}
	}
}
