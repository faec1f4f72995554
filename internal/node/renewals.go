package node

import "time"

// renewalInterval is how long renewals of sessions may wait for the loop while they arrive in quick succession.
const renewalInterval = 50 * time.Millisecond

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

// A renewalPace lets the renewals of many clients share a turn of the loop. Clients renew at common moments, and their requests arrive one by
// one. The first two wake the loop. Later ones wait for its next turn, which comes at the end of the interval at the latest. Only the loop may
// use a renewalPace.
type renewalPace struct {
	until  time.Duration // the end of the interval
	paused bool          // until then, renewals do not wake the loop
}

// woken is called when a renewal has woken the loop.
func (p *renewalPace) woken(now time.Duration) {
	p.paused = now < p.until
	if !p.paused {
		p.until = now + renewalInterval
	}
}

// pause returns for how long renewals do not wake the loop, or 0.
func (p *renewalPace) pause(now time.Duration) time.Duration {
	if !p.paused {
		return 0
	}
	return max(p.until-now, 0)
}

// RenewSession renews a session, see [session.Keeper.Renew].
func (n *Node) RenewSession(id string, done func(ttl time.Duration, err error)) {
	n.RenewSessions([]string{id}, done)
}

// RenewSessions is RenewSession for several sessions. It calls done once for each, in any order. The caller must not modify ids afterwards.
func (n *Node) RenewSessions(ids []string, done func(ttl time.Duration, err error)) {
	r := renewal{ids, done}
	select {
	case n.renewals <- r:
	default:
		if !n.runOnLoop(func() { n.renew(r) }) { // that turn also makes room
			r.fail(ErrClosed)
		}
	}
	select {
	case <-n.closing: // the loop may have emptied the channel for the last time
		n.failRenewals()
	default:
	}
}

// urgentRenewals returns the channel of the renewals if they may wake the loop, or else nil.
func (n *Node) urgentRenewals() <-chan renewal {
	if n.pace.pause(n.now) > 0 {
		return nil
	}
	return n.renewals
}

// takeRenewals serves the renewals that wait.
func (n *Node) takeRenewals() {
	for range len(n.renewals) {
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
