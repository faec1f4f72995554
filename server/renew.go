package server

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
)

// validMoreSessions also stores the ids of all sessions in r.
func validMoreSessions(_ *conn, r *request) responseError {
	if r.moreSessions == "" {
		r.sessions = []string{r.session}
		return responseError{}
	}
	count := 2 + strings.Count(r.moreSessions, " ")
	if count > ctl.MaxRenewed {
		return otherError(fmt.Sprintf("too many sessions in one request: the limit is %d", ctl.MaxRenewed))
	}
	r.sessions = append(make([]string, 0, count), r.session)
	for id := range strings.SplitSeq(r.moreSessions, " ") {
		if !isSessionID(id) {
			return badSessionID
		}
		r.sessions = append(r.sessions, id)
	}
	return responseError{}
}

// renewSessions renews each session that a RENEW names. Each counts as a write in progress, so that one connection cannot fill the node's
// room for renewals.
func renewSessions(c *conn, r *request) error {
	count := len(r.sessions)
	all := &renewal{conn: c, tag: r.tag, count: count, ttl: ctl.MaxTTL, waiting: count}
	return c.askKeeper(func() {
		c.mu.Lock()
		c.countWrites(count - 1)
		c.mu.Unlock()
		c.node.RenewSessions(r.sessions, all.done)
	})
}

// A renewal is a RENEW in progress. Its response has the shortest ttl of its sessions, or the first error. conn.mu guards its fields.
type renewal struct {
	conn    *conn
	tag     tag
	count   int // of the sessions
	ttl     time.Duration
	err     error
	waiting int // sessions without an answer
}

// done takes the answer for one session. The node's loop may call it.
func (r *renewal) done(ttl time.Duration, err error) {
	c := r.conn
	c.mu.Lock()
	r.ttl, r.err = min(r.ttl, ttl), cmp.Or(r.err, err)
	r.waiting--
	isLast := r.waiting == 0
	if isLast && r.err != nil {
		c.mu.Unlock()
		c.finishSession(response{tag: r.tag}, r.err)
		return
	}
	c.releaseWrite()
	if isLast {
		c.shareWriter() // many clients get their answers now
		c.enqueue(r.response())
	}
	c.mu.Unlock()
}

func (r *renewal) response() response {
	if r.count == 1 {
		return response{tag: r.tag, fields: hasTTL, ttl: r.ttl}
	}
	return response{tag: r.tag, fields: hasTTL | hasLen, ttl: r.ttl, length: int32(r.count)}
}
