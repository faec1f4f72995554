package core

import "github.com/ha/doozerd/internal/memory"

// urgency decides which proposals pass the others, whose bytes may take many seconds on a thin link. These are the barriers and small
// writes of the node itself, which include all that sessions need, and those of clients as far as three rules allow:
//
//   - No proposal passes an earlier one of the same connection.
//   - No write passes an orphan. The client that gave up, or the next holder of its lock, uses another connection.
//   - The urgent writes of all clients together are no large message. So renewals never wait for many bytes.
//
// The channel Proposal.Gone identifies a connection.
type urgency struct {
	bytes    int                     // of the urgent writes of clients that are under way
	ordinary map[<-chan struct{}]int // how many other proposals are under way, for the connections that have some
}

// admit decides whether p is urgent, and counts it.
func (u *urgency) admit(p *Proposal) {
	size := len(p.Mutation)
	if !p.isOfClient() {
		p.isUrgent = size < memory.LargeMessage
		return
	}
	p.isUrgent = u.ordinary[p.Gone] == 0 && u.bytes+size < memory.LargeMessage
	if p.isUrgent && p.Mutation != nil {
		p.isUrgent = !u.hasOrphan()
	}
	if p.isUrgent {
		u.bytes += size
		return
	}
	if u.ordinary == nil {
		u.ordinary = map[<-chan struct{}]int{}
	}
	u.ordinary[p.Gone]++
}

// hasOrphan reports whether the client of an ordinary proposal has left.
func (u *urgency) hasOrphan() bool {
	for gone := range u.ordinary {
		if isClosed(gone) {
			return true
		}
	}
	return false
}

// release is called when an admitted proposal has left consensus.
func (u *urgency) release(p *Proposal) {
	switch {
	case !p.isOfClient():
	case p.isUrgent:
		u.bytes -= len(p.Mutation)
	case u.ordinary[p.Gone] == 1:
		delete(u.ordinary, p.Gone)
	default:
		u.ordinary[p.Gone]--
	}
}
