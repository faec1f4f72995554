package session

import (
	"cmp"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// This file decides which cause the end of a session, of a lease, or of one of their files records.

var released = cause.Cause{Kind: cause.Released}

// expiredAfter returns the cause for a session or a lease that was not renewed for so long.
func expiredAfter(unrenewed time.Duration) cause.Cause {
	return cause.Cause{Kind: cause.Expired, Detail: unrenewed.Truncate(100 * time.Millisecond).String()}
}

// sessionCause returns why a session ends. A mark or a suspension overrides the apparent cause, which merely follows from it.
func sessionCause(tree *store.Snapshot, s ctl.Session, apparent cause.Cause) cause.Cause {
	switch {
	case s.Marked:
		return cause.Cause{Kind: cause.Broken, Detail: s.MarkedBy}
	case isSuspended(tree):
		return cause.Cause{Kind: cause.Recovery}
	}
	return apparent
}

// leaseCause is sessionCause for a lease. Long leases outlive a suspension.
func leaseCause(tree *store.Snapshot, l keyspace.Lease, apparent cause.Cause) cause.Cause {
	if l.TTL > keyspace.ShortTTL && !l.Marked {
		return apparent
	}
	return sessionCause(tree, ctl.Session{Marked: l.Marked, MarkedBy: l.MarkedBy}, apparent)
}

// withCause returns the envelope, which may be nil, that records c. While a member would show a cause as a part of
// the author's address, none is recorded.
func withCause(tree *store.Snapshot, by *store.Envelope, c cause.Cause) *store.Envelope {
	if hasMemberWithoutCauses(tree) {
		c = cause.Cause{}
	}
	return by.WithCause(c)
}

var versionGlob = store.MustParseGlob("/ctl/node/*/version")

// firstMinorWithCauses stands for release 1.18.0.
const firstMinorWithCauses = 18

func hasMemberWithoutCauses(tree *store.Snapshot) bool {
	for f := range tree.All(versionGlob) {
		rest, isMajorOne := strings.CutPrefix(string(f.Body), "1.")
		text, _, _ := strings.Cut(rest, ".")
		minor, err := strconv.Atoi(text)
		if isMajorOne && err == nil && minor < firstMinorWithCauses {
			return true
		}
	}
	return false
}

// breakerOf returns the name that a mark records: the client's user, or else its host.
func breakerOf(by *store.Envelope) string {
	if by == nil {
		return ""
	}
	host, _, _ := net.SplitHostPort(by.Author.Addr)
	return cmp.Or(by.Author.User, host)
}

// ExplainMutation returns the envelope for a client's mutation. The cause that the client claims holds only if the
// mutation deletes the present version of a file whose session the client may end.
func ExplainMutation(tree *store.Snapshot, by *store.Envelope, m store.Mutation) *store.Envelope {
	if by.Cause() == (cause.Cause{}) {
		return by
	}
	id := tree.SessionOf(m.Path)
	rev, _ := tree.Stat(m.Path)
	if m.Op != store.Del || id == "" || rev != m.Guard {
		return by.WithCause(cause.Cause{})
	}
	body, _, _ := tree.Get(store.SessionDir + id)
	s := ctl.ParseSession(body)
	if s.User != by.Author.User && access.IsRestricted(tree, by) {
		return by.WithCause(cause.Cause{})
	}
	return withCause(tree, by, sessionCause(tree, s, by.Cause()))
}

// ExplainKeys returns the envelope for a client's transaction, which has a cause if it only revokes a lease.
func ExplainKeys(tree *store.Snapshot, by *store.Envelope, t *keyspace.Txn) *store.Envelope {
	isRevoke := len(t.If) == 0 && len(t.Then) == 1 && t.Then[0].Kind == keyspace.Revoke
	if !isRevoke {
		return by
	}
	path := keyspace.LeasePath(t.Then[0].Lease)
	body, rev, _ := tree.Get(path)
	if rev <= store.Missing { // this node may lag
		return by
	}
	lease, _ := keyspace.ParseLease(path, body)
	return withCause(tree, by, leaseCause(tree, lease, released))
}
